/** How commands find the services. */
import type { Endpoint } from '@naru/cli-kit/client'

function endpoint(flag: string, property: string, variable: string, port: number): Endpoint {
  return { flag, property, variables: [variable], local: `http://localhost:${port}` }
}

export const endpoints = {
  registry: endpoint('--registry', 'schema.registry.url', 'SCHEMA_REGISTRY_URL', 8081),
  connect: endpoint('--url', 'naru.connect.url', 'CONNECT_URL', 8083),
  mirror: endpoint('--url', 'naru.mirror.url', 'MIRROR_URL', 8084),
  sql: endpoint('--server', 'naru.sql.url', 'NARU_SQL_URL', 8088),
}

/** The help text of an endpoint's flag. */
export function describeUrl(subject: string, { property, variables, local }: Endpoint): string {
  return `${subject} (default: the profile's ${property}, ${variables[0]}, or ${local} for a local cluster)`
}
