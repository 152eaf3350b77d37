/** `1 record`, `5 records`. */
export function pluralize(count: number | bigint, noun: string): string {
  return `${count} ${noun}${Number(count) === 1 ? '' : 's'}`
}
