/** Parses a log sequence number such as `16/B374D848`. */
export function parseLsn(text: string): bigint {
  const [high, low] = text.split('/')
  return (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`)
}

export function formatLsn(lsn: bigint): string {
  return `${(lsn >> 32n).toString(16)}/${BigInt.asUintN(32, lsn).toString(16)}`.toUpperCase()
}

/** The LSN of an offset. Storage may have turned it into a number. */
export function lsnOf(position: Readonly<Record<string, unknown>>): bigint {
  return BigInt(position['lsn'] as number | bigint)
}
