import { type ServiceCallOptions, serviceCaller } from '../services/service-call.ts'

export type ConnectCommandOptions = ServiceCallOptions

export function connectorPath(name: string, suffix = ''): string {
  return `/connectors/${encodeURIComponent(name)}${suffix}`
}

/** Calls Kafka Connect's REST API. */
export const callWorker = serviceCaller('CONNECT_UNAVAILABLE', (status) =>
  status === 400 ? 'INVALID_CONNECTOR' : 'CONNECT_REJECTED',
)
