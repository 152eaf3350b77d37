import { setParams } from '../lib/router.ts'

/** Sets the parameter `range`. */
export function RangeChoice({ ranges, current }: { ranges: readonly string[]; current: string }) {
  return (
    <fieldset class="segmented" aria-label="Time range">
      {ranges.map((range) => (
        <button
          key={range}
          type="button"
          aria-pressed={range === current}
          onClick={() => setParams({ range })}
        >
          {range}
        </button>
      ))}
    </fieldset>
  )
}
