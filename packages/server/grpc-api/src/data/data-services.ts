/** The `naru.v1` services, for producers and consumers. */
import type { ByteSocket, Clock, MemoryPool } from '@naru/base'
import type { Client } from '@naru/client'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import type { AnyService } from '../calls/service.ts'
import { consumerService } from './consumer-service.ts'
import { groupService } from './group-service.ts'
import { kafkaService } from './kafka-service.ts'
import { metadataService } from './metadata-service.ts'
import { producerService } from './producer-service.ts'

export interface DataPorts {
  readonly client: Client
  /** A separate client for produce requests. */
  readonly writer: Client
  readonly known: LocalMetadata
  readonly clock: Clock
  readonly memory: MemoryPool
  readonly maxMessageBytes: number
  /**
   * Limit on concurrent streams, applied separately to consume, produce and group watch streams.
   */
  readonly maxStreams: number
  /** Accepts a Kafka protocol connection tunneled over gRPC. */
  readonly acceptKafka: (socket: ByteSocket) => void
}

export function dataServices(ports: DataPorts): AnyService[] {
  const { client, writer, known, clock, maxMessageBytes, maxStreams } = ports
  return [
    producerService(writer, clock, ports.memory, maxStreams),
    consumerService(client, known.image, clock, maxStreams),
    metadataService(known, client, maxMessageBytes),
    groupService(known.image, client, clock, maxStreams),
    kafkaService(ports.acceptKafka),
  ]
}
