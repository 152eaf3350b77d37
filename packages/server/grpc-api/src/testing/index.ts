export { toKafkaError } from '../calls/client-error.ts'
export { encodeStatus, type StatusDetail } from '../calls/status-details.ts'
export { RecentKeys } from '../data/idempotency.ts'
export { produceStream } from '../data/produce-stream.ts'
export { SharedProducers } from '../data/shared-producers.ts'
export {
  type PlainProduceRequest,
  type PlainProduceResponse,
  receivedRequest,
  receivedResponse,
} from './produce-messages.ts'
