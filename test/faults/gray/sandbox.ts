/** Runs gray failures in private namespaces, so that no fault escapes or outlasts the run. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { hasJavaTools } from '../../support/java-tools.ts'
import { hasPythonClients } from '../../support/python-clients.ts'
import type { Step } from './gray-faults.ts'
import { findIoController } from './loop-disk.ts'

export interface GrayOptions {
  readonly steps: readonly Step[]
  /** The minimum duration of a fault. Each lasts at least until all clients have resumed. */
  readonly seconds: number
}

/** The argument of main.ts. */
export interface SandboxOptions extends GrayOptions {
  /** The output directory for the operation log and the broker and client logs. */
  readonly directory: string
  /** The path of a control group that the run may create. Empty without an I/O controller. */
  readonly controlGroup: string
}

const unshare = ['--mount', '--net', '--pid', '--fork', '--mount-proc']
const script = join(import.meta.dirname, 'sandbox.sh')

/** By requirement, shell commands that succeed in the sandbox if it is met. */
const probes = {
  'permission to create namespaces, unshare and ip': 'nsenter --version',
  'virtual Ethernet devices': 'ip link add type veth && echo 1 > /proc/sys/net/ipv4/ip_forward',
  'iptables with the length match': 'iptables -A FORWARD -m length --length 1 -j DROP',
  'loop devices and mkfs.ext4':
    'cd $TMPDIR && mkdir disk && mkfs.ext4 image 8M && mount -o loop image disk',
}

/** Names the first thing that this machine lacks. Downloads the clients on first use. */
export async function missingRequirement(steps: readonly Step[]): Promise<string | undefined> {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'root on Linux'
  for (const [requirement, probe] of Object.entries(probes)) {
    const [status] = await once(spawnSandbox('', ['sh', '-c', probe], 'ignore'), 'close').catch(
      () => [],
    )
    if (status !== 0) return requirement
  }
  if (steps.some(({ fault }) => fault.startsWith('slow-disk')) && findIoController() === undefined)
    return 'the blkio or io controller of control groups'
  if (!hasJavaTools()) return 'Java and Maven'
  return (await hasPythonClients()) ? undefined : 'Python with venv'
}

/** Passes each line of the run's output to `log`, and resolves with whether the run passed. */
export async function runInSandbox(
  options: GrayOptions,
  log: (line: string) => void,
): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'naru-faults-'))
  log(`operations and logs in ${directory}`)
  const root = findIoController()
  const controlGroup = root === undefined ? '' : join(root, `naru-faults-${randomUUID()}`)
  const argument = JSON.stringify({ ...options, directory, controlGroup } satisfies SandboxOptions)
  const command = [process.execPath, join(import.meta.dirname, 'main.ts'), argument]
  const sandbox = spawnSandbox(controlGroup, command, 'pipe')
  for (const input of [sandbox.stdout, sandbox.stderr])
    if (input !== null) createInterface({ input }).on('line', log)
  const [status] = await once(sandbox, 'close')
  if (status === 0) rmSync(directory, { recursive: true })
  return status === 0
}

/**
 * The sandbox ends when its stdin closes, and so with this process. It has its own session, so that
 * it still cleans up after a signal to this process group.
 */
export function spawnSandbox(
  controlGroup: string,
  command: readonly string[],
  output: 'pipe' | 'ignore',
) {
  const args = [...unshare, 'sh', script, controlGroup, ...command]
  return spawn('unshare', args, { detached: true, stdio: ['pipe', output, output] })
}
