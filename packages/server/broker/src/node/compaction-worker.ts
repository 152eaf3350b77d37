/**
 * Log compaction worker, started by `compaction-thread.ts`. Runs at low priority so that request
 * handling takes precedence.
 */
import { platform, setPriority } from 'node:os'
import { parentPort } from 'node:worker_threads'
import { FileSystemError } from '@naru/base'
import { LogCompactor, LogDirectoryError } from '@naru/log'
import { nodeFileSystem, systemClock } from '@naru/platform'
import type { CompactionCall, CompactionResponse } from './compaction-thread.ts'

/** Nice value. Only Linux applies it per thread; elsewhere it would slow the whole broker. */
const priority = 10

const compactor = new LogCompactor(nodeFileSystem, systemClock)

async function handleCall(call: CompactionCall): Promise<CompactionResponse> {
  try {
    const value =
      call.name === 'begin'
        ? await compactor.begin(call.request)
        : await compactor.rewrite(call.sources, call.target)
    return { value }
  } catch (error) {
    return { failure: serializeError(error) }
  }
}

/** Structured cloning drops custom error fields, so they are copied explicitly. */
function serializeError(error: unknown): NonNullable<CompactionResponse['failure']> {
  if (error instanceof LogDirectoryError) {
    const { code, directory, message } = error
    return { kind: 'log', code, directory, message }
  }
  if (error instanceof FileSystemError) {
    const { code, path } = error
    return { kind: 'disk', code, path }
  }
  return { kind: 'other', error }
}

try {
  if (platform() === 'linux') setPriority(priority)
} catch {
  // Some systems do not permit changing the priority.
}
parentPort?.on('message', (call: CompactionCall) => {
  void handleCall(call).then((response) => parentPort?.postMessage(response))
})
