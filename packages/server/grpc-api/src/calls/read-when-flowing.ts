import type { Readable } from 'node:stream'

/**
 * Stops a paused call from reading ahead. By default grpc-js buffers 16 messages, regardless of
 * their size.
 */
export function readWhenFlowing(call: Pick<Readable, '_read' | 'isPaused' | 'on'>): void {
  const read = call._read.bind(call)
  let isReadPending = false
  call._read = (size) => {
    if (call.isPaused()) isReadPending = true
    else read(size)
  }
  call.on('resume', () => {
    // The event is asynchronous, so the call may have been paused again.
    if (!isReadPending || call.isPaused()) return
    isReadPending = false
    read(0)
  })
}
