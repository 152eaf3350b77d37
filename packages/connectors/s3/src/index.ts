import { aivenS3Sink } from './aiven-s3-sink.ts'
import { s3Sink } from './s3-sink.ts'

export const connectors = [s3Sink, aivenS3Sink] as const
