// Runs before each of the README's npm scripts. On Windows npm passes them to cmd.exe, which would
// otherwise fail at their shell syntax without a useful message.
import { exitUnlessBrokerPlatform } from '../packages/common/platform/src/broker-platform.js'

exitUnlessBrokerPlatform()
