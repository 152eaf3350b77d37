// Init container of the Helm chart: copies a broker's properties and adds `broker.rack`, from a
// label of its Kubernetes node. The downward API does not expose the labels of nodes.
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'

const [node, label, credentials, source, target] = process.argv.slice(2)

const request = get({
  host: process.env.KUBERNETES_SERVICE_HOST,
  port: process.env.KUBERNETES_SERVICE_PORT,
  path: `/api/v1/nodes/${node}`,
  ca: readFileSync(join(credentials, 'ca.crt')),
  headers: { authorization: `Bearer ${readFileSync(join(credentials, 'token'), 'utf8').trim()}` },
  signal: AbortSignal.timeout(30_000),
})
const [response] = await once(request, 'response')
const body = await json(response)
if (response.statusCode !== 200) throw new Error(`Cannot get node ${node}: ${body.message}`)
const rack = body.metadata.labels?.[label]
if (!rack) throw new Error(`Node ${node} must have the label ${label} (zones.nodeLabel)`)
writeFileSync(target, `${readFileSync(source, 'utf8')}\nbroker.rack=${rack}\n`)
