import { usageError } from '@naru/cli-kit'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import { importOptional } from '@naru/platform/optional-packages'

/** DuckDB is large, so it is installed and loaded on first use. */
export async function loadBatchPackage() {
  installOptionalPackages()
  return importOptional(
    { name: '@naru/sql-batch', importer: import.meta.url },
    () => import('@naru/sql-batch'),
    (hint) => usageError('--batch needs DuckDB, which is not installed', hint),
  )
}
