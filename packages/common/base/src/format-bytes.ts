const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

/** Formats a size such as `512 B` or `1.5 GiB`. */
export function formatBytes(bytes: number): string {
  const exponent = Math.min(Math.floor(Math.log2(Math.max(1, bytes)) / 10), units.length - 1)
  return `${(bytes / 1024 ** exponent).toFixed(exponent === 0 ? 0 : 1)} ${units[exponent]}`
}
