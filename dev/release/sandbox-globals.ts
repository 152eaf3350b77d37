/** What the released libraries use in place of the globals that Jest's sandbox changes. */
import { runInThisContext } from 'node:vm'

/** Jest runs modules in a context of their own, but Node's core creates its values outside it. */
const isSandboxed = !(runInThisContext instanceof Function)

const outerGlobal = isSandboxed ? runInThisContext('globalThis') : globalThis

/** Returns a right operand for `instanceof` that also accepts the values of Node's core. */
export const inAnyRealm: (type: new () => unknown) => unknown = isSandboxed
  ? (type) => ({
      [Symbol.hasInstance]: (value: unknown) =>
        value instanceof type || value instanceof outerGlobal[type.name],
    })
  : (type) => type

/**
 * Node's own globals. Jest's jsdom environment lacks or replaces them, and its fake timers hold
 * back the callbacks of the first two, which only order work and do not wait for any time.
 */
export const {
  queueMicrotask,
  setImmediate,
  structuredClone,
  AbortController,
  TextDecoder,
  TextEncoder,
} = outerGlobal as typeof globalThis
export const AbortSignal_any = outerGlobal.AbortSignal.any.bind(outerGlobal.AbortSignal)
export const AbortSignal_timeout = outerGlobal.AbortSignal.timeout.bind(outerGlobal.AbortSignal)
