/** For the broker only. Not part of the public API. */
export type { LocalAppend } from '../encoded-batch.ts'
export { Security } from '../security/security.ts'
export { ForwardingClient } from './forwarding-client.ts'
