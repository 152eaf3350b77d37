/** The services of `naru.v1`: for programs that work with records. */
import type { ByteSocket, Clock, MemoryPool } from '@naru/base'
import type { Client } from '@naru/client'
import type { KnownCluster } from '../calls/known-cluster.ts'
import type { Service } from '../calls/service.ts'
import { consumerService } from './consumer-service.ts'
import { groupService } from './group-service.ts'
import { kafkaService } from './kafka-service.ts'
import { metadataService } from './metadata-service.ts'
import { producerService } from './producer-service.ts'

export interface DataPorts {
  readonly client: Client
  /** For records that are written. */
  readonly writer: Client
  readonly known: KnownCluster
  readonly clock: Clock
  readonly memory: MemoryPool
  /** Of one message. */
  readonly messageBytesMax: number
  /** Streams that read records at a time, those that write some, and those that watch groups. */
  readonly streamsMax: number
  /** Takes a connection of the Kafka protocol that came over gRPC. */
  readonly acceptKafka: (socket: ByteSocket) => void
}

export function dataServices(ports: DataPorts): Service[] {
  const { client, writer, known, clock, messageBytesMax, streamsMax } = ports
  return [
    producerService(writer, clock, ports.memory, streamsMax),
    consumerService(client, known.image, clock, streamsMax),
    metadataService(known, client, messageBytesMax),
    groupService(known.image, client, clock, streamsMax),
    kafkaService(ports.acceptKafka),
  ]
}
