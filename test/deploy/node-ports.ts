import { once } from 'node:events'
import { createConnection, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import type { Kubernetes } from './kubernetes.ts'
import { type PodProcesses, podAddresses } from './pod-processes.ts'

interface Service {
  readonly spec: {
    selector?: Record<string, string>
    ports: { nodePort: number; targetPort: string }[]
  }
}

/** The external address of `node-N`, which certificates for `podAddresses` name. */
export const nodeAddress = (index: number) => podAddresses.at(-1 - index) as string

/** Forwards the node ports of each pod's Service, as kube-proxy does on the node of the pod. */
export async function forwardNodePorts(
  { kubectl }: Kubernetes,
  namespace: string,
  pods: PodProcesses,
): Promise<Disposable> {
  const servers = new DisposableStack()
  const list = await kubectl(['get', '-n', namespace, '-o', 'json', 'services'])
  for (const { spec } of JSON.parse(list).items as Service[]) {
    const name = spec.selector?.['statefulset.kubernetes.io/pod-name']
    if (name === undefined) continue
    const pod = pods.pod(name)
    for (const { nodePort, targetPort } of spec.ports) {
      const port = pod.spec.containers[0].ports.find((port) => port.name === targetPort)
      const server = createServer((socket) =>
        pipeline(socket, createConnection(port?.containerPort ?? 0, pod.ip), socket, () => {}),
      )
      servers.defer(() => void server.close())
      await once(server.listen(nodePort, nodeAddress(pod.index)), 'listening')
    }
  }
  return servers
}
