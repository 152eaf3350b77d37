/** Reads and writes the configs of a group through one particular broker. */
import { resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode } from '../errors.ts'

const setOperation = 0

/** Null describes all configs. */
export async function describeGroupConfigs(
  connection: Connection,
  groupId: string,
  configurationKeys: string[] | null,
) {
  const { results } = await connection.request(apis.describeConfigs, {
    resources: [{ resourceType: resourceTypes.group, resourceName: groupId, configurationKeys }],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  const { errorCode = -1, errorMessage: message, configs = [] } = results[0] ?? {}
  const subject = configurationKeys?.join(', ') ?? 'the configs'
  checkErrorCode(errorCode, `describe ${subject} of group ${groupId}`, { message })
  return configs
}

export async function setGroupConfigs(
  connection: Connection,
  groupId: string,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(values).map(([key, value]) => ({
    name: key,
    configOperation: setOperation,
    value,
  }))
  const { responses } = await connection.request(apis.incrementalAlterConfigs, {
    resources: [{ resourceType: resourceTypes.group, resourceName: groupId, configs }],
    validateOnly: false,
  })
  const { errorCode = -1, errorMessage: message } = responses[0] ?? {}
  checkErrorCode(errorCode, `set ${Object.keys(values).join(', ')} of group ${groupId}`, {
    message,
  })
}
