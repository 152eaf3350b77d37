// Injects gray failures into a secured cluster. `npm run faults -- --gray` reports their impact.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { expect, it, onTestFailed, onTestFinished } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { run } from '../../support/run.ts'
import { isExtended } from '../../support/run-length.ts'
import { parseSteps } from './gray-faults.ts'
import { missingRequirement, runInSandbox, spawnSandbox } from './sandbox.ts'

const shortForm =
  'full-disk:controller,hung-disk-of-two,isolation:controller,slow-disk,large-packet-loss,slow-dns'

it(
  'default clients resume during a gray failure, and only the sick broker is demoted',
  async ({ skip }) => {
    const steps = parseSteps(isExtended ? 'all' : shortForm)
    const missing = await missingRequirement(steps)
    if (missing !== undefined) skip(`needs ${missing}`)
    const lines: string[] = []
    onTestFailed(() => console.error(lines.join('\n')))
    const options = { steps, seconds: isExtended ? 30 : 0 }
    expect(await runInSandbox(options, (line) => lines.push(line))).toBe(true)
  },
  isExtended ? 3_600_000 : 600_000,
)

it('the sandbox releases a hung disk when its parent is gone', async ({ skip }) => {
  const missing = await missingRequirement([])
  if (missing !== undefined) skip(`needs ${missing}`)
  const name = randomUUID()
  const program = `
    const { LoopDisk } = await import('${import.meta.resolve('./loop-disk.ts')}')
    const disk = await LoopDisk.create('${name}')
    await disk.hang()
    const file = await fs.promises.open(disk.logDirectory, 'w')
    const flushed = file.sync()
    console.log('hung')
    await flushed`
  const sandbox = spawnSandbox('', [process.execPath, '-e', program], 'pipe')
  onTestFinished(() => void sandbox.stdin?.destroy())
  await once(sandbox.stdout!, 'data')
  const hasDevices = async () => (await run('losetup', ['--all'])).includes(name)
  expect(await hasDevices()).toBe(true)
  sandbox.stdin?.end()
  await once(sandbox, 'exit')
  await eventually('the loop devices are released', async () => !(await hasDevices()) || undefined)
})
