/** The configuration that `kafka-storage` and `kafka-server-start` share. */
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readProperties } from '@naru/cli-kit'
import { type LoadedConfig, readConfig } from '../broker/read-config.ts'

/** deploy/dev/install writes the defaults of the development image here. */
const defaultsFile = '/etc/naru/defaults.properties'

/** A broker formats its own directories, so `kafka-storage format` leaves its arguments here. */
export const formatFile = join(tmpdir(), 'naru-format.properties')

/** In increasing precedence: the image's defaults, `files`, variables, and `overrides`. */
export function readServerConfig(
  files: readonly string[],
  overrides: string[] = [],
): Promise<LoadedConfig> {
  const paths = [...[defaultsFile, formatFile].filter(existsSync), ...files]
  return readConfig({ set: overrides }, paths.flatMap(readProperties))
}
