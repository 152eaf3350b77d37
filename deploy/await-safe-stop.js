// Usage: node await-safe-stop.js URL GUARD MAX_SECONDS LOG_FILE LISTENER PODS...
// preStop hook of the Helm chart: delays the SIGTERM while URL, the node's /healthz/may-stop,
// responds with 503. A StatefulSet deletes a pod even if one with a lower ordinal is down.
// GUARD is the DNS name of a Service that exists only while the cluster is meant to run. Without
// it, the last pods of an uninstalled release would wait for the first ones to return.
// A namespace deletes its pods before that Service. The hook therefore listens on LISTENER, and
// ends once the hooks of all running pods do, whose addresses the DNS names PODS resolve to.
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const [url, guard, maxSeconds, logFile, listener, ...pods] = process.argv.slice(2)
const [listenHost, port] = listener.split(':')
const { get } = await import(url.startsWith('https:') ? 'node:https' : 'node:http')
const pollIntervalMs = 1_000
/** As for the liveness probe, which the kubelet no longer runs. */
const maxSilenceMs = 60_000
const hint =
  'Repair the other nodes; delete a broken pod to update it first. See docs/guides/KUBERNETES.md#restarts'

/** The kubelet discards the output of a hook, so `logFile` is that of the container. */
function log(event, fields) {
  const line = `${JSON.stringify({ level: 'warn', time: new Date(), event, ...fields })}\n`
  try {
    appendFileSync(logFile, line)
  } catch {
    // A hook that fails would let the node stop.
  }
}

/** Resolves with the reasons to wait, or with undefined if the node does not respond. */
async function reasonsToWait() {
  try {
    // The request has no secret, and the certificate names another host.
    const options = { rejectUnauthorized: false, signal: AbortSignal.timeout(10_000) }
    const [response] = await once(get(url, options), 'response')
    const { reasons } = await json(response)
    // A version without this probe responds with 404.
    return [200, 404].includes(response.statusCode) ? [] : reasons
  } catch (error) {
    return error.code === 'ECONNREFUSED' ? [] : undefined
  }
}

/** A failure of DNS itself does not count. */
const isGuardDeleted = () =>
  lookup(guard).then(
    () => false,
    ({ code }) => code === 'ENOTFOUND',
  )

async function isListening(host) {
  const socket = connect({ host, port, signal: AbortSignal.timeout(2_000) })
  const isConnected = await once(socket, 'connect').then(Boolean, () => false)
  socket.destroy()
  return isConnected
}

const addressesOf = (name) =>
  lookup(name, { all: true }).catch((error) =>
    error.code === 'ENOTFOUND' ? [] : Promise.reject(error),
  )

/** A pod that is down or unready keeps its address, and does not listen. */
async function areAllPodsDeleted() {
  const addresses = await Promise.all(pods.map(addressesOf)).catch(() => [])
  const results = await Promise.all(addresses.flat().map(({ address }) => isListening(address)))
  return results.length > 0 && results.every(Boolean)
}

createServer((socket) => socket.destroy())
  .on('error', (error) => log('stop-listener-failed', { reasons: [error.message] }))
  .listen(Number(port), listenHost)
  .unref()

let respondedMs = 0
let logged = ''
for (;;) {
  const reasons = await reasonsToWait()
  if (reasons?.length === 0 || (await isGuardDeleted()) || (await areAllPodsDeleted())) break
  const nowMs = performance.now()
  if (reasons !== undefined) respondedMs = nowMs
  if (nowMs >= maxSeconds * 1_000 || nowMs - respondedMs >= maxSilenceMs) {
    log('stop-forced', { reasons: reasons ?? ['The node does not respond'] })
    break
  }
  if (reasons !== undefined && reasons.join() !== logged) {
    logged = reasons.join()
    log('stop-delayed', { reasons, hint })
  }
  await sleep(pollIntervalMs)
}
