import { styled } from '@naru/cli-kit'
import { type HealthCheck, overallStatus } from '@naru/monitoring'

/** An unknown result has no color. */
export function styledByHealth(checks: readonly HealthCheck[], text: string): string {
  const status = overallStatus(checks)
  return status === 'unknown' ? text : styled(status === 'ok' ? 'green' : 'yellow', text)
}
