/** The `naru.v1` services, for producers and consumers. */
import type { ByteSocket, Clock, MemoryPool } from '@naru/base'
import type { Principal } from '@naru/pipeline'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import type { AnyService } from '../calls/service.ts'
import { consumerService } from './consumer-service.ts'
import { groupService } from './group-service.ts'
import { kafkaService } from './kafka-service.ts'
import { metadataService } from './metadata-service.ts'
import { producerService } from './producer-service.ts'

export interface DataPorts {
  readonly localMetadata: LocalMetadata
  readonly clock: Clock
  readonly memory: MemoryPool
  readonly maxMessageBytes: number
  /**
   * Limit on concurrent streams, applied separately to consume, produce and group watch streams.
   */
  readonly maxStreams: number
  /** Accepts a Kafka protocol connection tunneled over gRPC. */
  readonly acceptKafka: (socket: ByteSocket, principal: Principal) => void
}

export function dataServices(ports: DataPorts): AnyService[] {
  const { localMetadata, clock, maxMessageBytes, maxStreams } = ports
  return [
    producerService(clock, ports.memory, maxStreams),
    consumerService(localMetadata.image, clock, maxStreams),
    metadataService(localMetadata, maxMessageBytes),
    groupService(localMetadata.image, clock, maxStreams),
    kafkaService(ports.acceptKafka),
  ]
}
