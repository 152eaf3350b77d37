import pidusage from 'pidusage'

/** Cumulative user and system CPU time of a process. */
export async function cpuSeconds(pid: number): Promise<number> {
  return (await pidusage(pid)).ctime / 1000
}

/** Resident set size of a process in MiB. */
export async function residentMb(pid: number): Promise<number> {
  return Math.round((await pidusage(pid)).memory / 2 ** 20)
}
