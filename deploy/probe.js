// The health check of the image: exits with 0 if this container's broker is ready, and with 1
// otherwise. A service passes its port.
//
// Starting a process in a container costs far more than a request, so frequent checks would use
// more CPU than the idle server. Rare ones would delay both `docker compose up --wait` and the
// report of a failure. With --long-poll, the check therefore exits as soon as the readiness
// differs from the previous result, and Docker starts the next check only after that. That is not
// the default, because it would exceed the `timeout` of an ordinary health check.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

const { values: flags, positionals } = parseArgs({
  options: { 'long-poll': { type: 'boolean' } },
  allowPositionals: true,
})
const [port = 9392] = positionals
const requestTimeoutMs = 5000
/** `holdMs` must stay below the timeout of the health checks in docker-compose.yml. */
const whileReady = { holdMs: 600_000, pollMs: 5000 }
const whileUnready = { holdMs: 4000, pollMs: 500 }
/** The one that responded last comes first. */
let schemes = ['http', 'https']

/**
 * This file exists if the previous check succeeded. /dev/shm is writable even in a read-only
 * container, and the start time of process 1 keeps a result from outliving a restart.
 */
function markerPath() {
  const startTime = readFileSync('/proc/1/stat', 'utf8').split(') ').at(-1).split(' ')[19]
  return `/dev/shm/naru-ready-${hostname()}-${startTime}-${port}`
}

/** Returns whether `action` succeeded. Without a marker, checks are correct, but more frequent. */
function withMarker(action) {
  try {
    action(markerPath())
    return true
  } catch {
    return false
  }
}

async function request(scheme, signal) {
  const { get } = process.getBuiltinModule(scheme)
  // The probe sends nothing secret, and the certificate may name another host.
  const options = { agent: false, rejectUnauthorized: false, signal }
  const response = await new Promise((resolve, reject) => {
    get(`${scheme}://localhost:${port}/healthz/ready`, options, resolve).on('error', reject)
  })
  schemes = [...new Set([scheme, ...schemes])]
  return { isReady: response.statusCode === 200, text: (await response.toArray()).join('') }
}

function check() {
  const signal = AbortSignal.timeout(requestTimeoutMs)
  return request(schemes[0], signal)
    .catch(() => request(schemes[1], signal))
    .catch(({ code }) => {
      const cause = signal.aborted ? `timed out after ${requestTimeoutMs} ms` : code
      return { isReady: false, text: `No response from port ${port}: ${cause}` }
    })
}

async function longPoll() {
  // If a shorter timeout kills this check, the next one finds no marker and reports at once.
  const wasReady = withMarker(rmSync)
  const { holdMs, pollMs } = wasReady ? whileReady : whileUnready
  const deadlineMs = performance.now() + holdMs
  let latest = await check()
  while (latest.isReady === wasReady && performance.now() < deadlineMs) {
    await sleep(pollMs)
    latest = await check()
  }
  if (latest.isReady) withMarker((path) => writeFileSync(path, ''))
  return latest
}

const result = await (flags['long-poll'] ? longPoll() : check())
console.log(result.text)
process.exitCode = result.isReady ? 0 : 1
