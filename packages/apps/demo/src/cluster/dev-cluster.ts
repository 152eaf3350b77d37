import { ControlClient } from '@naru/launcher'
import { addressesOf, type RunningCluster } from './demo-cluster.ts'
import { localFiles } from './worker-files.ts'

/** Finds the user's `naru dev` with the data in `directory`, or else with a broker on a port. */
export async function findDevCluster(
  ports: readonly number[],
  directory?: string,
): Promise<RunningCluster | undefined> {
  const launchers = await ControlClient.list()
  const found =
    launchers.find((launcher) => launcher.directory === directory) ??
    launchers.find(({ listeners }) => listeners.some(({ port }) => ports.includes(port)))
  if (found === undefined) return undefined
  const filesDirectory = found.services['connect']?.filesDirectory
  return {
    ...found,
    kind: 'naru dev',
    bootstrap: addressesOf(found.listeners),
    isSecure: found.commandConfig !== undefined,
    stoppedIds: found.nodeIds.filter((nodeId) => !found.running.includes(nodeId)),
    workerFiles: filesDirectory === undefined ? undefined : localFiles(filesDirectory),
  }
}
