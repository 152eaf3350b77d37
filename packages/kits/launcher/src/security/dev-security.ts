import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { usageError } from '@naru/cli-kit'
import type { SecurityOptions } from '@naru/client'
import { ensureSecurityFiles, securityFiles } from './security-files.ts'

export interface DevSecurity {
  /** Holds the generated files. */
  readonly directory: string
  /** The lines to add to each broker's configuration. */
  readonly brokerSettings: readonly string[]
  /** The properties file of the administrator. */
  readonly commandConfig: string
}

/** A cluster that was created with `--secure` stays secure. Undefined for a plaintext cluster. */
export async function prepareSecurity(
  clusterDirectory: string,
  { isRequested, isNew }: { readonly isRequested: boolean; readonly isNew: boolean },
): Promise<DevSecurity | undefined> {
  const directory = join(clusterDirectory, 'security')
  const { server, client: commandConfig } = securityFiles(directory)
  if (!existsSync(server)) {
    if (!isRequested) return undefined
    if (!isNew) {
      const message = `Cannot use --secure: the cluster in ${clusterDirectory} was created without it`
      throw usageError(message, 'Add --directory PATH to create a separate cluster')
    }
  }
  return { directory, brokerSettings: await ensureSecurityFiles(directory), commandConfig }
}

/** Imports the client lazily, which most runs of `naru dev` do not need. */
export async function adminOptions(security: DevSecurity | undefined): Promise<SecurityOptions> {
  if (security === undefined) return {}
  const { clientConfig } = await import('@naru/cli-kit/client')
  return clientConfig(security).security()
}
