/** `node test/faults/checker/main.ts FILE`: prints anomalies and exits with 1 if there are any. */

import { OperationChecker } from './operation-checker.ts'
import { readOperationLog } from './operation-log.ts'

const maxPrintedFindings = 50

const checker = new OperationChecker()
for await (const line of readOperationLog(process.argv[2] as string)) checker.add(line)
const findings = checker.findings()
for (const { error, partition, offset, detail } of findings.slice(0, maxPrintedFindings)) {
  console.log(`${error}: partition ${partition}, offset ${offset}: ${detail}`)
}
if (findings.length > maxPrintedFindings)
  console.log(`and ${findings.length - maxPrintedFindings} more`)
process.exitCode = findings.length > 0 ? 1 : 0
