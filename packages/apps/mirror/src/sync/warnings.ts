import { type Acl, kafkaErrors } from '@naru/model'
import { hasKafkaError, isDeniedOrUnsupported, messageOf } from '../errors.ts'
import { listNames } from '../selection.ts'

/** All warnings of one round of synchronizer.ts are stored in one record. */
const maxSubjects = 50

/**
 * Runs a step that a mirror can do without, and returns its warnings. If one of its `inputs` could
 * not be read, or a cluster rejects a request, the only warning is `consequence` with the reason.
 */
export async function optionalStep(
  consequence: string,
  inputs: readonly unknown[],
  step: () => Promise<string[]>,
): Promise<string[]> {
  const unread = inputs.find((input) => input instanceof Error)
  if (unread !== undefined) return [`${consequence}: ${reasonOf(unread)}`]
  try {
    return await step()
  } catch (error) {
    if (!isDeniedOrUnsupported(error)) throw error
    return [`${consequence}: ${reasonOf(error)}`]
  }
}

/** Apache Kafka's message for a denial quotes the whole request, and differs by connection. */
function reasonOf(error: unknown): string {
  return hasKafkaError(error, kafkaErrors.CLUSTER_AUTHORIZATION_FAILED)
    ? 'The worker lacks a permission on the cluster (CLUSTER_AUTHORIZATION_FAILED)'
    : messageOf(error)
}

/** One warning that lists `names`, or none if there are no names. */
export function listed(subject: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : [`${subject}: ${listNames(names)}`]
}

/** One warning for each subject, so that a long list of one does not hide the others. */
export function listedBySubject(
  entries: readonly (readonly [subject: string, name: string])[],
): string[] {
  const warnings = [...Map.groupBy(entries, ([subject]) => subject)]
    .flatMap(([subject, group]) =>
      listed(
        subject,
        group.map(([, name]) => name),
      ),
    )
    .sort()
  const rest = warnings.splice(maxSubjects)
  return rest.length === 0 ? warnings : [...warnings, `${rest.length} similar warnings are omitted`]
}

/** Without the principal, by which warnings are grouped. */
export function describeAcl(acl: Acl): string {
  const { permission, operation, resourceType, resourceName, patternType, host } = acl
  const name = patternType === 'PREFIXED' ? `${resourceName}*` : resourceName
  return `${permission} ${operation} on ${resourceType} ${name}${host === '*' ? '' : ` from ${host}`}`
}
