/** Does not load the client, which `@naru/cli-kit/client` adds. */

export { shellWord } from '@naru/base'
export { exitCodes, exitCodesText } from './exit-codes.ts'
export {
  configFailure,
  Failure,
  failureText,
  kafkaEntry,
  messageOf,
  usageError,
} from './failure.ts'
export {
  changeEach,
  describeEach,
  type ResourceType,
  type Result,
  skipIfRequested,
} from './named-resources.ts'
export { escapeIndented, escapeLine, escapeText, jsonText } from './output/escape.ts'
export { formatAge } from './output/format-age.ts'
export {
  type Document,
  type Field,
  type Format,
  failureDocument,
  formats,
  jsonFields,
  jsonItem,
  type Parts,
  parts,
  print,
  printRows,
  table,
  tsvLine,
  type View,
} from './output/output.ts'
export { RowStream } from './output/row-stream.ts'
export { planLine, printHint, setColor, styled, successLine, warn } from './output/style.ts'
export { quantile } from './quantile.ts'
export { flagSetting, readConfigFile, readProperties, type StartOptions } from './settings.ts'
export { suggestion } from './suggestion.ts'
export { type Confirmation, confirm } from './terminal/confirmation.ts'
export { interruptSignal } from './terminal/interruption.ts'
export { isInteractiveTerminal, onKeys } from './terminal/terminal-keys.ts'
export { resolveUserPath } from './working-directory.ts'
export { terminateWithWrapper } from './wrapper-watch.ts'
