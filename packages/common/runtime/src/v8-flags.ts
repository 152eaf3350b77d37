import { execFileSync } from 'node:child_process'

/** The major version of Node whose V8 is known to have all of the flags below. */
const tunedNodeMajor = 26

let listedFlags: ReadonlySet<string> | undefined

/** V8's flags are no stable interface, and Node exits on one that it does not know. */
function known(flags: readonly string[]): readonly string[] {
  if (Number.parseInt(process.versions.node, 10) <= tunedNodeMajor) return flags
  listedFlags ??= new Set(
    execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' }).match(
      /(?<=^ {2}--)[\w-]+/gm,
    ),
  )
  return flags.filter((flag) => listedFlags?.has(flagName(flag)))
}

/** Node's flags for processes that allocate many short-lived buffers (decision 0007). */
export const throughputFlags: readonly string[] = known([
  // By default, every 32 MB of buffer allocation starts a full GC, even if all of it is dead.
  '--external-memory-accounted-in-global-limit',
  // Otherwise dead buffers count as live until a background thread has freed them.
  '--no-concurrent-array-buffer-sweeping',
  // Dead buffers wait for the next young GC, so a larger young generation retains more of them.
  '--max-semi-space-size=8',
  // Heap and buffers may grow by half between full GCs. Left to V8, they may quadruple.
  '--heap-growing-percent=50',
  // A floor for that limit, which a small heap would reach before the forced young GC is due.
  '--initial-old-space-size=96',
  // For `startBufferCollector`.
  '--expose-gc',
])

/** Environment variables of a broker. They are read before any of its code can set them. */
export const brokerVariables: Readonly<Record<string, string>> = {
  // A disk that hangs keeps up to 8 threads of libuv's pool, which also serves the other disks, DNS
  // and password hashing, and has 4 by default.
  UV_THREADPOOL_SIZE: '32',
  // glibc gives these threads up to 8 arenas per core, and each keeps what LevelDB has freed in it.
  MALLOC_ARENA_MAX: '2',
}

/**
 * Queries allocate kilobytes per row, and a row lives until a broker has acknowledged its result.
 * These are flags of the process, because a flag overrides the `resourceLimits` of a thread.
 */
const sqlHeapFlags = [
  // With less, the rows in flight survive two young GCs, and only a full one frees them.
  '--max-semi-space-size=32',
  // As in `throughputFlags`, these keep fetched buffers from starting full GCs.
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=96',
]

/** Flags that keep the resident size of a service low. `service` is its name in the CLI. */
export function serviceFlagsOf(service?: string): readonly string[] {
  return known([
    // Loading modules grows the young generation, and an idle process is slow to shrink it.
    ...(service === 'sql' ? sqlHeapFlags : ['--max-semi-space-size=4']),
    // Left to V8, the heap of a busy process grows to four times its live size between full GCs.
    '--heap-growing-percent=50',
    // Node's type stripper is WebAssembly. Optimizing it leaves over 10 MB in the allocator.
    '--no-wasm-tier-up',
    '--no-wasm-dynamic-tiering',
  ])
}

export const serviceFlags: readonly string[] = serviceFlagsOf()
export const sqlFlags: readonly string[] = serviceFlagsOf('sql')

/**
 * If this process lacks any of `flags` and `variables`, replaces it with one that has them, and the
 * same pid. Those that the user has set keep their values. A process with an IPC channel stays as
 * it is, because a relaunch would close that: a parent that forks must pass the flags itself.
 */
export function relaunchWithFlags(
  flags: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): void {
  const { argv, argv0, env, execArgv, execPath } = process
  const activeFlags = [...execArgv, ...(env['NODE_OPTIONS']?.split(/\s+/) ?? [])].map(flagName)
  const missing = flags.filter((flag) => !activeFlags.includes(flagName(flag)))
  const unset = Object.keys(variables).filter((name) => env[name] === undefined)
  for (const name of unset) env[name] = variables[name]
  const isComplete = missing.length + unset.length === 0
  if (isComplete || process.send !== undefined || process.platform === 'win32') return
  process.execve?.(execPath, [argv0, ...missing, ...execArgv, ...argv.slice(1)], env)
}

function flagName(flag: string): string {
  return flag.replaceAll('_', '-').replace(/^--(no-)?|=.*/g, '')
}
