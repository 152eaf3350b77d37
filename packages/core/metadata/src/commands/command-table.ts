import { accessCommands } from './access-commands.ts'
import { brokerCommands } from './broker-commands.ts'
import { configCommands } from './config-commands.ts'
import { controllerCommands } from './controller-commands.ts'
import { credentialCommands } from './credential-commands.ts'
import { featureCommands } from './feature-commands.ts'
import { partitionCommands } from './partition-commands.ts'
import { producerIdCommands } from './producer-id-commands.ts'
import { restoreCommands } from './restore-commands.ts'
import { tieringCommands } from './tiering-commands.ts'
import { topicCommands } from './topic-commands.ts'

/** All controller commands, by type. */
export const definitions = {
  ...topicCommands,
  ...configCommands,
  ...producerIdCommands,
  ...brokerCommands,
  ...controllerCommands,
  ...partitionCommands,
  ...featureCommands,
  ...accessCommands,
  ...credentialCommands,
  ...tieringCommands,
  ...restoreCommands,
}
