import { usageError } from '@naru/cli-kit'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import { installationHint } from '@naru/platform/optional-packages'

/** DuckDB is large, so it is installed and loaded on first use. */
export async function loadBatchPackage() {
  installOptionalPackages()
  try {
    return await import('@naru/sql-batch')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error
    const hint = installationHint('@naru/sql-batch', import.meta.url)
    throw usageError('--batch needs DuckDB, which is not installed', hint)
  }
}
