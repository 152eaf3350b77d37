/**
 * Whether spans may have record keys, which often identify people. It is a variable, like
 * OpenTelemetry's own settings, so that it applies to applications and services alike.
 */
export function capturesTraceKeys(): boolean {
  return process.env['OTEL_INSTRUMENTATION_NARU_CAPTURE_KEYS']?.toLowerCase() === 'true'
}
