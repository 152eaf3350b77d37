/** Keeps computations on untrusted input from monopolizing the event loop or the heap. */
export { Pacer } from './pacer.ts'
export { Sandbox, SandboxUnavailableError } from './sandbox.ts'
export { ResourceLimitError, withTimeout } from './watchdog.ts'
