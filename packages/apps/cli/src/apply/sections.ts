/** The kinds of resources. Each is a section of a resource file. */
export const sections = [
  'clusterConfigs',
  'brokerConfigs',
  'topics',
  'groupConfigs',
  'users',
  'acls',
  'quotas',
  'registry',
  'schemas',
  'connectors',
] as const

export type Section = (typeof sections)[number]
