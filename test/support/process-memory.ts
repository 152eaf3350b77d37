import { readFile } from 'node:fs/promises'
import { residentMb } from '@naru/bench'

/** Current and peak RSS in MiB. Only Linux reports the peak; elsewhere it is the current size. */
export async function memory(pid: number): Promise<{ residentMb: number; peakMb: number }> {
  const current = await residentMb(pid)
  if (process.platform !== 'linux') return { residentMb: current, peakMb: current }
  const peakKb = /^VmHWM:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1]
  return { residentMb: current, peakMb: Math.round(Number(peakKb) / 1024) }
}
