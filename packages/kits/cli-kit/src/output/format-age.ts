/** Formats an age such as `120 ms ago` or `3 min ago`; empty if unknown. */
export function formatAge(ms: number | undefined): string {
  if (ms === undefined) return ''
  if (ms < 1_000) return `${Math.round(ms)} ms ago`
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s ago`
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min ago`
  if (ms < 172_800_000) return `${Math.round(ms / 3_600_000)} h ago`
  return `${Math.round(ms / 86_400_000)} d ago`
}
