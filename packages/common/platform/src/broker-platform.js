/**
 * Keeps brokers off native Windows, where Node has no `O_DSYNC` and cannot flush a directory. This
 * module is JavaScript without dependencies, because any version of Node must be able to load it.
 */

const message =
  "Naru's brokers do not run on native Windows: use WSL 2, or Docker (docker compose up --wait)"

/** Throws if a broker cannot run on this operating system. */
export function assertBrokerPlatform() {
  if (process.platform === 'win32') throw new Error(message)
}

/** Like `assertBrokerPlatform`, for a command: prints one line, and exits with status 1. */
export function exitUnlessBrokerPlatform() {
  if (process.platform !== 'win32') return
  process.stderr.write(`${message}\n`)
  process.exit(1)
}
