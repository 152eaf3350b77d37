import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileVersion } from '../tls/key-material.ts'

const fileNames = { AWS_SHARED_CREDENTIALS_FILE: 'credentials', AWS_CONFIG_FILE: 'config' }

/**
 * Returns a value that changes whenever the AWS credentials file or config file does. The SDK reads
 * them only once per thread, so callers use this to notice rotated credentials.
 */
export function awsFilesVersion(): string {
  return Object.entries(fileNames)
    .map(([variable, name]) => process.env[variable] || `~/.aws/${name}`)
    .map((path) => fileVersion(path.startsWith('~/') ? join(homeDirectory(), path.slice(2)) : path))
    .join(' ')
}

/** A container may run as a user who has no home directory. */
function homeDirectory(): string {
  try {
    return homedir()
  } catch {
    return '/'
  }
}
