import { quantile, type View } from '@naru/cli-kit'

/** Write stalls observed by one type of producer. */
export interface StallStats {
  /** `awaited` waits for each acknowledgement before sending; `steady` sends at a fixed rate. */
  readonly load: 'steady' | 'awaited'
  readonly durationsMs: readonly number[]
  /** Records that were never acknowledged. */
  readonly failed: number
}

export const stallView: View<StallStats> = {
  kind: 'StallReport',
  name: ({ load }) => load,
  fields: [
    { name: 'load', type: 'string', value: ({ load }) => load },
    { name: 'stalls', type: 'int32', value: ({ durationsMs }) => durationsMs.length },
    { name: 'medianMs', type: 'int32', value: ({ durationsMs }) => quantile(durationsMs, 0.5) },
    { name: 'p99Ms', type: 'int32', value: ({ durationsMs }) => quantile(durationsMs, 0.99) },
    { name: 'maxMs', type: 'int32', value: ({ durationsMs }) => quantile(durationsMs, 1) },
    { name: 'failed', type: 'int32', value: ({ failed }) => failed },
    { name: 'durationsMs', type: 'int32[]', in: 'json', value: ({ durationsMs }) => durationsMs },
  ],
}
