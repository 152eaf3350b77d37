export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  unreachable: 3,
  timedOut: 4,
  notConfirmed: 5,
  unhealthy: 10,
  drift: 11,
  interrupted: 130,
} as const

/** Shown in `naru --help`. */
export const exitCodesText = `Exit codes:
  0    success, including Ctrl-C for commands that run until interrupted
  1    the operation failed, fully or partially
  2    invalid usage; no request was sent
  3    the cluster could not be reached
  4    timed out
  5    not confirmed (--yes); no changes were made
  10   the cluster is unhealthy
  11   the cluster differs from the resource file (naru diff)
  130  interrupted before completion`
