import { messageOf, warn } from '@naru/cli-kit'
import {
  ControlServer,
  type DevEnvironment,
  type LocalCluster,
  type ReadyBroker,
} from '@naru/launcher'

/** The cluster is usable without the socket, so a failure is only a warning. */
export async function openControlSocket(
  cluster: LocalCluster,
  brokers: readonly ReadyBroker[],
  environment: () => DevEnvironment,
): Promise<ControlServer | undefined> {
  try {
    return await ControlServer.listen(cluster, brokers, environment)
  } catch (error) {
    warn(`the console and \`naru demo\` cannot control the brokers: ${messageOf(error)}`)
    return undefined
  }
}
