/** `FileSystem` paths are absolute and slash-separated. */
export function join(directory: string, name: string): string {
  return `${directory}/${name}`
}

export function dirname(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

export function basename(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
