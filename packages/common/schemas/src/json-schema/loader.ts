import { unescape as percentDecode } from 'node:querystring'
import { asString, type Json, type JsonObject, parseJson, stringAt, unexpected } from '../json.ts'
import { type Budget, checkNameLength, invalid } from '../limits.ts'
import { inReference, type References } from '../references.ts'
import { Keywords } from './keywords.ts'
import type { RefNode, SchemaNode } from './model.ts'

interface Scope {
  readonly base: string
  /** The `$schema` in effect. An unknown one means draft 7. */
  readonly dialect: string
}

interface Resource {
  readonly json: Json
  readonly scope: Scope
}

const defaultScope: Scope = { base: 'schema://registry/', dialect: '' }
const metaSchemas = /^https?:\/\/json-schema\.org\/(draft-0[467]|draft\/(2019-09|2020-12))\//
const stepsPerSchema = 48

/** Builds the node graph. A `$ref` resolves only within the schema and its registry references. */
export class Loader {
  readonly #budget: Budget
  /** By absolute URI, with a fragment for anchors. */
  readonly #resources = new Map<string, Resource>()
  readonly #nodes = new Map<JsonObject, SchemaNode>()
  readonly #refs: { node: RefNode; ref: string; scope: Scope }[] = []

  constructor(budget: Budget) {
    this.#budget = budget
  }

  load(json: Json, references: References): SchemaNode {
    const { base, dialect } = this.#enter(json, defaultScope)
    for (const [name, text] of references) {
      inReference(name, () => {
        const scope = { base: this.#absolute(name, base), dialect }
        const resource = { json: parseJson(text, this.#budget), scope }
        this.#resources.set(scope.base, resource)
        this.#resources.set(this.#absolute(name, defaultScope.base), resource)
        this.#node(resource.json, scope, '#')
      })
    }
    this.#resources.set(base, { json, scope: defaultScope })
    const root = this.#node(json, defaultScope, '#')
    for (const { node, ref, scope } of this.#refs) node.target = this.#resolve(ref, scope)
    for (const { node, ref } of this.#refs) this.#collapse(node, ref)
    return root
  }

  #node(json: Json, outer: Scope, path: string): SchemaNode {
    if (typeof json === 'boolean') return { kind: json ? 'any' : 'false' }
    if (!(json instanceof Map)) return unexpected(path, 'a schema (an object or a boolean)', json)
    const cached = this.#nodes.get(json)
    if (cached) return cached
    const budget = this.#budget
    budget.spend(stepsPerSchema)
    const scope = this.#enter(json, outer)
    this.#register({ json, scope: outer }, scope)
    const isModern = /\/draft\/(2019-09|2020-12)\//.test(scope.dialect)
    const load = (child: Json, childPath: string) => this.#node(child, scope, childPath)
    const constraints = new Keywords(json, { path, isModern, budget, load }).constraints()
    const refs = (isModern ? ['$ref', '$dynamicRef', '$recursiveRef'] : ['$ref'])
      .filter((key) => json.has(key))
      .map((key) => this.#ref(asString(json.get(key), `${path}/${key}`), scope))
    // Before draft 2019-09, `$ref` overrides its siblings.
    const members = refs.length > 0 && !isModern ? refs : [...refs, ...constraints]
    const node: SchemaNode =
      members.length > 1
        ? { kind: 'combined', combinator: 'allOf', members, isImplicit: true }
        : (members[0] ?? { kind: 'any' })
    node.source = json
    this.#nodes.set(json, node)
    return node
  }

  #enter(json: Json, outer: Scope): Scope {
    const dialect = checkNameLength(stringAt(json, '$schema') ?? outer.dialect)
    return { dialect, base: this.#absolute(idOf(json, dialect), outer.base) }
  }

  #register(resource: Resource, { base, dialect }: Scope): void {
    const { json, scope } = resource
    if (base !== scope.base) this.#resources.set(base, resource)
    const anchors = [
      idOf(json, dialect).split('#', 2)[1],
      stringAt(json, '$anchor'),
      stringAt(json, '$dynamicAnchor'),
    ]
    for (const anchor of anchors) {
      if (anchor) this.#resources.set(this.#budget.text(`${base}#${anchor}`), resource)
    }
  }

  /** Resolves a URI reference, and drops its fragment. */
  #absolute(reference: string, base: string): string {
    const [uri] = reference.split('#', 1)
    if (!uri) return base
    return this.#budget.text(checkNameLength(URL.parse(checkNameLength(uri), base)?.href ?? uri))
  }

  #ref(ref: string, scope: Scope): RefNode {
    const node: RefNode = { kind: 'ref' }
    this.#refs.push({ node, ref: checkNameLength(ref), scope })
    return node
  }

  #resolve(ref: string, { base }: Scope): SchemaNode {
    const uri = this.#absolute(ref, base)
    const document =
      this.#resources.get(uri) ?? this.#resources.get(this.#absolute(ref, defaultScope.base))
    if (!document) {
      if (metaSchemas.test(uri)) return { kind: 'meta-schema' }
      invalid(`Unresolved $ref ${ref}: remote schemas are never fetched, so add it as a reference`)
    }
    const fragment = percentDecode(ref.split('#')[1] ?? '')
    const target =
      fragment === '' || fragment.startsWith('/')
        ? this.#follow(document, fragment)
        : this.#resources.get(`${this.#enter(document.json, document.scope).base}#${fragment}`)
    if (!target) invalid(`Unresolved $ref ${ref}: the document has no such location`)
    return this.#node(target.json, target.scope, ref)
  }

  #follow({ json, scope }: Resource, pointer: string): Resource | undefined {
    for (const token of pointer.split('/').slice(1)) {
      this.#budget.spend()
      const child = childOf(json, token.replaceAll('~1', '/').replaceAll('~0', '~'))
      if (child === undefined) return undefined
      scope = this.#enter(json, scope)
      json = child
    }
    return { json, scope }
  }

  #collapse(node: RefNode, ref: string): void {
    const chain = new Set<RefNode>()
    let end: SchemaNode = node
    while (end.kind === 'ref' && end.target) {
      if (chain.has(end)) invalid(`$ref ${ref} is cyclic and never reaches a schema`)
      chain.add(end)
      end = end.target
    }
    for (const link of chain) link.target = end
  }
}

function idOf(json: Json, dialect: string): string {
  return stringAt(json, dialect.includes('/draft-04/') ? 'id' : '$id') ?? ''
}

function childOf(json: Json, key: string): Json | undefined {
  if (Array.isArray(json)) return /^\d+$/.test(key) ? json[Number(key)] : undefined
  if (!(json instanceof Map)) return undefined
  if (json.has(key)) return json.get(key)
  // Confluent accepts either name, so that references can cross drafts.
  if (key === '$defs') return json.get('definitions')
  return key === 'definitions' ? json.get('$defs') : undefined
}
