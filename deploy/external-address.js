// Init container of the Helm chart: copies a broker's properties and adds its advertised listeners,
// including the address at which its own Service is reached from outside.
import { readFileSync, writeFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { getResource } from './kubernetes-api.js'

const [credentials, source, target] = process.argv.slice(2)
const { env } = process
const pollIntervalMs = 2_000
const getService = () => getResource(credentials, env.SERVICE_PATH)

async function nodeHost() {
  const { status } = await getResource(credentials, `nodes/${env.NODE_NAME}`)
  const addressOf = (type) => status.addresses?.find((entry) => entry.type === type)?.address
  const host = addressOf('ExternalIP') ?? addressOf('InternalIP')
  if (host !== undefined) return host
  throw new Error(`Node ${env.NODE_NAME} must have an IP address, unless external.host is set`)
}

async function loadBalancerHost() {
  for (;;) {
    const { metadata, status } = await getService()
    const [{ hostname, ip } = {}] = status.loadBalancer?.ingress ?? []
    if (hostname || ip) return hostname || ip
    console.log(`Waiting for the load balancer of the Service ${metadata.name}`)
    await sleep(pollIntervalMs)
  }
}

const { spec } = await getService()
const isNodePort = spec.type === 'NodePort'
const host = env.EXTERNAL_HOST || (await (isNodePort ? nodeHost() : loadBalancerHost()))

/** The ports are those of shard 0, from which the broker derives the others. */
function listener(name) {
  const { port, nodePort } = spec.ports.find((entry) => entry.name === name)
  return `EXTERNAL://${isIPv6(host) ? `[${host}]` : host}:${isNodePort ? nodePort : port}`
}

const lines = [
  `advertised.listeners=${env.KAFKA_ADVERTISED_LISTENERS},${listener('kafka')}`,
  `naru.grpc.advertised.listeners=${env.NARU_GRPC_ADVERTISED_LISTENERS},${listener('grpc')}`,
].join('\n')
console.log(lines)
writeFileSync(target, `${readFileSync(source, 'utf8')}\n${lines}\n`)
