/**
 * The contracts of schemas. The registry only stores and merges them. Clients run their rules, such
 * as a validation or the encryption of a field.
 */

export interface Metadata {
  /** Tags by field path. */
  readonly tags?: Readonly<Record<string, readonly string[]>> | undefined
  readonly properties?: Readonly<Record<string, string>> | undefined
  readonly sensitive?: readonly string[] | undefined
}

export interface Rule {
  readonly name?: string | undefined
  readonly doc?: string | undefined
  readonly kind?: string | undefined
  readonly mode?: string | undefined
  readonly type?: string | undefined
  readonly tags?: readonly string[] | undefined
  readonly params?: Readonly<Record<string, string>> | undefined
  readonly expr?: string | undefined
  readonly onSuccess?: string | undefined
  readonly onFailure?: string | undefined
  readonly disabled?: boolean | undefined
}

export const rulePhases = ['migrationRules', 'domainRules', 'encodingRules'] as const
export type RulePhase = (typeof rulePhases)[number]

export type RuleSet = { readonly [phase in RulePhase]?: readonly Rule[] | undefined } & {
  readonly enableAt?: string | undefined
}

export interface Contract {
  readonly metadata?: Metadata | undefined
  readonly ruleSet?: RuleSet | undefined
}

/** The parts of a config that are merged into each new version. */
export interface ContractConfig {
  readonly defaultMetadata?: Metadata
  readonly overrideMetadata?: Metadata
  readonly defaultRuleSet?: RuleSet
  readonly overrideRuleSet?: RuleSet
}

/** The property that repeats a version's number, so that equal schemas can be distinct versions. */
const versionProperty = 'confluent:version'

/** Sorted, and without empty members, as Confluent stores it. */
export function canonicalMetadata({ tags, properties, sensitive }: Metadata): Metadata {
  const sortedTags = sortedEntries(tags).map(([path, names]) => [path, sortedSet(names)] as const)
  return {
    tags: recordOf(sortedTags),
    properties: recordOf(sortedEntries(properties)),
    sensitive: nonEmpty(sortedSet(sensitive)),
  }
}

export function canonicalRuleSet(ruleSet: RuleSet): RuleSet {
  const phases = rulePhases.map((phase) => [phase, nonEmpty(ruleSet[phase]?.map(canonicalRule))])
  return { ...Object.fromEntries(phases), enableAt: ruleSet.enableAt }
}

export function canonicalRule(rule: Rule): Rule {
  return {
    name: rule.name,
    doc: rule.doc || undefined,
    kind: rule.kind ?? 'TRANSFORM',
    mode: rule.mode ?? 'WRITEREAD',
    type: rule.type,
    tags: nonEmpty(sortedSet(rule.tags)),
    params: recordOf(sortedEntries(rule.params)),
    expr: rule.expr || undefined,
    onSuccess: rule.onSuccess || undefined,
    onFailure: rule.onFailure || undefined,
    disabled: rule.disabled === true,
  }
}

/** Equal for equal contracts, however they are spelled. */
export function contractKey({ metadata, ruleSet }: Contract): string {
  return JSON.stringify([
    metadata && canonicalMetadata(metadata),
    ruleSet && canonicalRuleSet(ruleSet),
  ])
}

/**
 * The contract of a new version. A part that the request omits comes from the `previous` version,
 * and an empty one clears it. That result takes precedence over the config's defaults, and the
 * config's overrides take precedence over both.
 */
export function inheritContract(
  config: ContractConfig,
  request: Contract,
  previous: Contract = {},
): Contract {
  const metadata = inherit(request.metadata, previous.metadata)
  const ruleSet = inherit(request.ruleSet, previous.ruleSet)
  return {
    metadata: [config.defaultMetadata, metadata, config.overrideMetadata].reduce(mergeMetadata),
    ruleSet: [config.defaultRuleSet, ruleSet, config.overrideRuleSet].reduce(mergeRuleSets),
  }
}

export function hasContractConfig(config: ContractConfig): boolean {
  const { metadata, ruleSet } = inheritContract(config, {})
  return metadata !== undefined || ruleSet !== undefined
}

export function propertyOf({ metadata }: Contract, name: string): string | undefined {
  const { properties = {} } = metadata ?? {}
  return Object.hasOwn(properties, name) ? properties[name] : undefined
}

export function declaredVersion(contract: Contract): string | undefined {
  return propertyOf(contract, versionProperty)
}

export function withVersion({ metadata, ruleSet }: Contract, version: number): Contract {
  const properties = { [versionProperty]: String(version) }
  return { metadata: mergeMetadata(metadata, { properties }), ruleSet }
}

export function withoutVersion(contract: Contract): Contract {
  if (declaredVersion(contract) === undefined) return contract
  const { [versionProperty]: _, ...properties } = contract.metadata?.properties ?? {}
  const metadata = canonicalMetadata({ ...contract.metadata, properties })
  return { metadata: isEmpty(metadata) ? undefined : metadata, ruleSet: contract.ruleSet }
}

/** The field names that the property `confluent:reserved` lists. */
export function reservedFields(contract: Contract): string[] {
  const names = propertyOf(contract, 'confluent:reserved')?.split(',') ?? []
  return names.map((name) => name.trim()).filter((name) => name !== '')
}

export function sortedEntries<T>(record: Readonly<Record<string, T>> = {}): [string, T][] {
  return Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Some clients send an empty part for none, which must not make their schema a different one. */
function inherit<T extends object>(own: T | undefined, previous: T | undefined): T | undefined {
  return own === undefined || (previous === undefined && isEmpty(own)) ? previous : own
}

function mergeMetadata(lower: Metadata | undefined, upper: Metadata | undefined) {
  if (lower === undefined || upper === undefined) return upper ?? lower
  return canonicalMetadata({
    tags: { ...lower.tags, ...upper.tags },
    properties: { ...lower.properties, ...upper.properties },
    sensitive: [...(lower.sensitive ?? []), ...(upper.sensitive ?? [])],
  })
}

/** An upper rule replaces the lower one of the same name, and runs after the other lower rules. */
function mergeRuleSets(lower: RuleSet | undefined, upper: RuleSet | undefined) {
  if (lower === undefined || upper === undefined) return upper ?? lower
  const names = new Set(rulePhases.flatMap((phase) => upper[phase] ?? []).map(({ name }) => name))
  const phases = rulePhases.map((phase) => [
    phase,
    [...(lower[phase] ?? []).filter(({ name }) => !names.has(name)), ...(upper[phase] ?? [])],
  ])
  const enableAt = upper.enableAt ?? lower.enableAt
  return canonicalRuleSet({ ...Object.fromEntries(phases), enableAt })
}

function isEmpty(canonical: object): boolean {
  return Object.values(canonical).every((member) => member === undefined)
}

function sortedSet(values: readonly string[] = []): string[] {
  return [...new Set(values)].sort()
}

function nonEmpty<T>(values: T[] | undefined): T[] | undefined {
  return values?.length ? values : undefined
}

function recordOf<T>(entries: readonly (readonly [string, T])[]): Record<string, T> | undefined {
  return entries.length > 0 ? Object.fromEntries(entries) : undefined
}
