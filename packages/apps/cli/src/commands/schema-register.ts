import { printRows, skipIfRequested, successLine } from '@naru/cli-kit'
import { examples, ifNotExistsOption } from '@naru/cli-kit/program'
import { subjectType, withRegistry } from '../schemas/registry-connection.ts'
import { readSchema, schemaFileCommand } from '../schemas/schema-file.ts'
import { versionView } from '../schemas/version-view.ts'

export const command = schemaFileCommand('register', versionView)
  .description('register a schema under a subject')
  .argument('<subject>')
  .argument('<file>')
  .addOption(ifNotExistsOption(subjectType))
  .addHelpText(
    'after',
    examples(
      'naru schema register orders-value order.avsc',
      'naru schema register :.staging:orders-value order.avsc --rule-set rules.json',
      'naru schema register orders-value order.proto --reference money.proto=money:1',
    ),
  )

command.action(async (subject, file, options) => {
  const schema = await readSchema(file, options)
  if (await skipIfRequested({ type: subjectType, view: versionView, options }, subject)) return
  await withRegistry(options, `register a schema under ${subject}`, async (registry) => {
    const id = await registry.register(subject, schema, options)
    // Registering returns only the id, so the version is looked up. The subject's config may have
    // added metadata and rules to the schema, and a lookup without them could find an older
    // version.
    const { metadata, ruleSet } = await registry.getSchema(id, { subject })
    const entry = await registry.lookup(subject, { ...schema, metadata, ruleSet }, options)
    const text = () =>
      successLine(`registered ${subject} · version ${entry.version} · id ${entry.id}`)
    await printRows(versionView, [entry], {
      format: options.format,
      text,
      document: { applied: true },
    })
  })
})
