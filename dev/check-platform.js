// Runs before an installation, and before each of the README's npm scripts. On Windows npm passes
// those to cmd.exe, which would otherwise fail at their shell syntax without a useful message.
import '../packages/apps/cli/bin/check-node.js'
import { exitUnlessBrokerPlatform } from '../packages/common/platform/src/broker-platform.js'

exitUnlessBrokerPlatform()
