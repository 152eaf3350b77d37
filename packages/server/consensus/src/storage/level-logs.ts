import { type FileSystem, scanLevelLog } from '@naru/base'

/** Whether the write-ahead logs in a LevelDB directory have lost completely written batches. */
export async function isLevelLogCorrupt(
  fileSystem: FileSystem,
  directory: string,
): Promise<boolean> {
  if ((await fileSystem.stat(directory)) === undefined) return false
  const logs = (await fileSystem.list(directory)).filter((name) => /^\d+\.log$/.test(name)).sort()
  let sawInvalid = false
  for (const name of logs) {
    const bytes = await fileSystem.readFile(`${directory}/${name}`)
    for (const fragment of scanLevelLog(bytes)) {
      if (fragment?.isFirst && sawInvalid) return true
      sawInvalid ||= fragment === undefined
    }
  }
  return false
}
