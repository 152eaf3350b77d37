/** Log-linear histogram of latencies in microseconds, with a relative error below 1%. */

const precisionBits = 8
const half = 2 ** (precisionBits - 1)
const bucketCount = (31 - precisionBits + 1) * half + 2 ** precisionBits
const maxValue = 2 ** 31 - 1

export class LatencyHistogram {
  readonly #counts = new Float64Array(bucketCount)
  #count = 0
  #max = 0

  get count(): number {
    return this.#count
  }

  /** The exact maximum, not rounded to a bucket boundary. */
  get max(): number {
    return this.#max
  }

  record(us: number): void {
    const value = Math.min(Math.max(0, Math.round(us)), maxValue)
    const bucket = bucketOf(value)
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1
    this.#count++
    if (value > this.#max) this.#max = value
  }

  /** Returns the given quantile (0.5 is the median), or 0 if the histogram is empty. */
  quantile(fraction: number): number {
    const rank = Math.ceil(fraction * this.#count)
    let seen = 0
    for (const [bucket, count] of this.#counts.entries()) {
      seen += count
      if (seen >= rank && seen > 0) return Math.min(upperBound(bucket), this.#max)
    }
    return 0
  }

  clear(): void {
    this.#counts.fill(0)
    this.#count = 0
    this.#max = 0
  }
}

/** Small values map to their own bucket; larger values drop their low `shift` bits. */
function bucketOf(value: number): number {
  const shift = Math.max(0, 32 - Math.clz32(value) - precisionBits)
  return shift * half + (value >>> shift)
}

/** Inclusive upper bound of a bucket. */
function upperBound(bucket: number): number {
  const shift = Math.max(0, Math.floor(bucket / half) - 1)
  return (bucket - shift * half + 1) * 2 ** shift - 1
}
