import { fileURLToPath } from 'node:url'

/** Path of the CLI script, for spawning child processes. */
export const executable = fileURLToPath(new URL('../bin/naru.js', import.meta.url))
