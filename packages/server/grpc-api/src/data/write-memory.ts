import type { MemoryLease, MemoryPool } from '@naru/base'
import { NaruError } from '@naru/client'
import type { CallContext } from '../calls/unary-call.ts'
import type { ProducedRecords } from './produced-records.ts'

/** Counted for each record besides its content. */
const recordOverheadBytes = 64

export function writeBytesOf({ length, sizeBytes }: ProducedRecords): number {
  return sizeBytes + (length + 1) * recordOverheadBytes
}

/** Waits for the memory of a write, which may outlive its call. Rejects if the call ends first. */
export async function reserveWrite(
  memory: MemoryPool,
  bytes: number,
  { caller, signal }: Pick<CallContext, 'caller' | 'signal'>,
): Promise<MemoryLease> {
  const lease = await memory.acquire('grpc-write', bytes, signal, caller.context.principal)
  if (lease !== undefined) return lease
  throw new NaruError('NARU_CLOSED', 'The call ended while waiting for memory')
}
