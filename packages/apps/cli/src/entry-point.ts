import { fileURLToPath } from 'node:url'

/** Path of the CLI script, for spawning child processes. */
export const entryPoint = fileURLToPath(new URL('../bin/naru.js', import.meta.url))
