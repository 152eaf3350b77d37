/** The `naru.v1` services, for producers and consumers. */
import type { ByteSocket, Clock, MemoryPool } from '@naru/base'
import type { Principals } from '@naru/pipeline'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import type { AnyService } from '../calls/service.ts'
import { consumerService } from './consumer-service.ts'
import { groupService } from './group-service.ts'
import { kafkaService } from './kafka-service.ts'
import { metadataService } from './metadata-service.ts'
import { producerService } from './producer-service.ts'
import { queueService } from './queue-service.ts'
import type { RecordTime } from './record-time.ts'
import type { StreamLimits } from './stream-quota.ts'

export interface DataPorts extends StreamLimits {
  readonly localMetadata: LocalMetadata
  readonly clock: Clock
  readonly clusterTime: RecordTime
  readonly memory: MemoryPool
  readonly maxMessageBytes: number
  /** Accepts a Kafka protocol connection tunneled over gRPC. */
  readonly acceptKafka: (socket: ByteSocket, identity: Principals) => void
}

export function dataServices(ports: DataPorts): AnyService[] {
  const { localMetadata, clock, maxMessageBytes } = ports
  return [
    producerService(localMetadata.image, ports),
    consumerService(localMetadata, clock, ports.memory, ports),
    queueService(localMetadata, clock, ports.memory, ports),
    metadataService(localMetadata, clock, maxMessageBytes),
    groupService(localMetadata.image, clock, ports),
    kafkaService(ports.acceptKafka),
  ]
}
