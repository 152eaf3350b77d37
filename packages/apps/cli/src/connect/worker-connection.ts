import type { View } from '@naru/cli-kit'
import { endpoints } from '../services/endpoints.ts'
import {
  type ServiceCallOptions,
  serviceCaller,
  serviceResource,
} from '../services/service-call.ts'
import { workerCommand } from '../services/worker-command.ts'

export function connectCommand<Row>(name: string, view: View<Row>) {
  return workerCommand(name, view, endpoints.connect)
}

export type ConnectCommandOptions = ServiceCallOptions

export function connectorPath(name: string, suffix = ''): string {
  return `/connectors/${encodeURIComponent(name)}${suffix}`
}

/** Returns a function that calls Kafka Connect's REST API. `flag` sets the worker's URL. */
export function workerCaller(flag: string) {
  return serviceCaller({ ...endpoints.connect, flag }, 'CONNECT_UNAVAILABLE', (status) =>
    status === 400 ? 'INVALID_CONNECTOR' : 'CONNECT_REJECTED',
  )
}

export const callWorker = workerCaller('--url')

export const connectorType = serviceResource('connector', '/connectors', callWorker)
