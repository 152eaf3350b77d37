// Generates the reference pages from tables in the code, and the descriptors and types from proto/.
// A test fails when they are stale.
import { writeFileSync } from 'node:fs'
import { commandSummaries, summariesPath } from './command-summaries.ts'
import { pagesWithTables } from './config-tables.ts'
import { descriptors } from './descriptors.ts'
import { generatedPages } from './generated-pages.ts'
import { protoTypes } from './proto-types.ts'

for (const [name, content] of Object.entries(generatedPages())) {
  writeFileSync(new URL(`../docs/${name}`, import.meta.url), content)
  console.log(`docs/${name}`)
}

writeFileSync(new URL('../proto/descriptors.binpb', import.meta.url), descriptors())
console.log('proto/descriptors.binpb')

for (const [path, content] of Object.entries({ ...pagesWithTables(), ...protoTypes() })) {
  writeFileSync(new URL(`../${path}`, import.meta.url), content)
  console.log(path)
}

writeFileSync(new URL(`../${summariesPath}`, import.meta.url), await commandSummaries())
console.log(summariesPath)
