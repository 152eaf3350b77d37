import { styled } from '@naru/cli-kit'
import { type HealthCheck, overallStatus } from '@naru/monitoring'

/** An unknown result has no color. */
export function styledByHealth(checks: readonly HealthCheck[], text: string): string {
  const status = overallStatus(checks)
  const isClear = checks.every((check) => check.status === 'ok')
  return status === 'unknown' ? text : styled(isClear ? 'green' : 'yellow', text)
}
