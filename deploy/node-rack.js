// Init container of the Helm chart: copies a broker's properties and adds `broker.rack`, from a
// label of its Kubernetes node. The downward API does not expose the labels of nodes.
import { readFileSync, writeFileSync } from 'node:fs'
import { getResource } from './kubernetes-api.js'

const [node, label, credentials, source, target] = process.argv.slice(2)

const { metadata } = await getResource(credentials, `nodes/${node}`)
const rack = metadata.labels?.[label]
if (!rack) throw new Error(`Node ${node} must have the label ${label} (zones.nodeLabel)`)
writeFileSync(target, `${readFileSync(source, 'utf8')}\nbroker.rack=${rack}\n`)
