/** The state of a generated table, for PostgreSQL or MySQL. */
import type { Kind } from './canonical.ts'
import type { Choices } from './subject.ts'

/** An SQL expression, or a generator of one. */
export type Literal = string | ((choices: Choices) => string)

/** Statements that run without those of another table between them. */
export type Step = readonly string[]

export interface SqlType {
  readonly sql: string
  /** How values compare with those of another system. Without it, only this database has them. */
  readonly kind?: Kind | undefined
  readonly values: readonly Literal[]
  /** Values that only a copy in the same kind of database must be able to store. */
  readonly native?: readonly Literal[]
  /** Values that a change event or the sink cannot represent, and may reject. */
  readonly inexact?: readonly Literal[]
  /** A value that is stored outside of its row. */
  readonly large?: Literal
  /** A different value for each index, if the type can be a key. */
  readonly key?: ((index: number) => string) | undefined
  /** A constant default. */
  readonly default?: string
  /** The type that a column may be altered to. */
  readonly wider?: SqlType
  /** The column's type in a copy that is created by hand, if events cannot restore `sql`. */
  readonly copySql?: string
  /** Whether events do not tell it from text. */
  readonly passesForText?: boolean
  /** An expression for the text of a column, in the table and by default in a copy like it. */
  readonly render?: (column: string) => string
  readonly renderCopy?: (column: string) => string
}

export interface Column {
  name: string
  /** The name, quoted. */
  id: string
  type: SqlType
  isRequired: boolean
  default?: string | undefined
  readonly isAdded?: boolean
  /** Whether its values differ each time the scenario runs. */
  isRandom?: boolean
}

/** A type change that converts values. */
export interface Conversion {
  readonly type: SqlType
  readonly using?: string
  /** A value that every row must get first. */
  readonly fill?: string
}

export interface Dialect {
  readonly types: Readonly<Record<string, SqlType>>
  readonly integer: SqlType
  /** Columns whose default the server computes for each existing row. */
  readonly computed: readonly Pick<Column, 'type' | 'default' | 'isRandom'>[]
  /** Whether the log omits large values that an update leaves unchanged. */
  readonly omitsUnchanged: boolean
  /** Whether transactions may have DDL, and keys may be deferrable. */
  readonly hasTransactionalDdl: boolean
  quote(name: string): string
  cast(literal: string, type: SqlType): string
  /** Creates a table of this shape under the name `id`. The `definitions` include its key. */
  create(table: SqlTable, id: string, definitions: readonly string[]): string[]
  canPartition?(type: SqlType): boolean
  /** The clause of ALTER TABLE that gives a column its new type. */
  changeType(column: Column, using?: string): string
  changeNullability(column: Column): string
  conversions(column: Column): Record<string, Conversion>
  /** The clause of ALTER TABLE that removes the primary key. */
  dropKey(table: SqlTable): string
  /** Renames tables atomically. */
  rename(renames: readonly (readonly [from: string, to: string])[]): string[]
  /** The clause that makes an UPDATE visit rows in this order, if there is one. */
  orderBy?(rows: readonly number[]): string
  /** Migrations that only this database has. */
  migrations(table: SqlTable): Record<string, () => Step[]>
  /** Statements on tables that are not captured. */
  noise(choices: Choices): string[]
}

/** The names that are also valid in Avro come first. */
const oddColumns = ['MixedCase', 'select', '__proto__']
const odderColumns = ['Mixed Case', 'a"b', 'a`b', "it's", 'größe', 'a.b', '1']
const oddTables = ['_Mixed', ' space', '-dash', '$', '_é', '"q', '`q']

/**
 * Every table has the column `n`, the serial number of a row. Statements select rows by it, and so
 * are valid whichever rows still exist.
 */
export class SqlTable {
  readonly dialect: Dialect
  readonly choices: Choices
  readonly name: string
  /** The name, quoted. */
  readonly id: string
  /** Whether it has types or values that only its own kind of database can store. */
  readonly isNative: boolean
  readonly keyKind: 'none' | 'primary' | 'unique'
  /** The columns of the first key. The last one is unique by itself. */
  readonly keyColumns: readonly Column[]
  readonly serial: Column
  readonly isPartitioned: boolean
  /** Whether the log has whole old rows, which in MySQL it always has. */
  readonly hasFullIdentity: boolean
  readonly isDeferrable: boolean
  readonly hasLarge: boolean
  /** Whether the table and its copy have the unique column `u`. */
  readonly hasSecondKey: boolean
  /** The columns that are neither `keyColumns`, `n`, `u` nor `g`. */
  readonly columns: Column[]
  /** Creates the copy in the same kind of database, unless the sink is to. */
  readonly createCopy: string | undefined
  readonly droppedNames: string[] = []
  key: readonly Column[]
  /** For the `n` of each row that may exist, the index of its value in the last key column. */
  rows = new Map<number, number>()
  /** The number of tables that have had this name. */
  generation = 0
  predictedRejection: string | undefined
  /** By column, the types of `createCopy` that pass for text. */
  readonly #keptTypes: ReadonlyMap<string, SqlType>
  readonly #types: Readonly<Record<string, SqlType>>
  readonly #hasGenerated: boolean
  readonly #hasInexact: boolean
  readonly #unusedNames: string[]
  #lastSerial = -1
  #columnCount = 0

  constructor(dialect: Dialect, choices: Choices) {
    this.dialect = dialect
    this.choices = choices
    this.isNative = choices.uses('native types', 0.25)
    const typesWhere = (test: (type: SqlType) => unknown) =>
      Object.fromEntries(Object.entries(dialect.types).filter(([, type]) => test(type)))
    this.#unusedNames = [...oddColumns, ...(choices.allows('non-Avro name') ? odderColumns : [])]
    this.keyKind =
      this.isNative && choices.uses('no key', 0.25)
        ? 'none'
        : choices.uses('unique key', 0.1)
          ? 'unique'
          : 'primary'
    const isKeyed = this.keyKind !== 'none'
    const suffix = choices.uses('odd table name', 0.15) ? choices.pick(oddTables) : ''
    this.name = `${isKeyed ? 'keyed' : 'plain'}_${choices.id}${suffix}`
    this.id = dialect.quote(this.name)
    this.serial = this.#integer('n')
    const keyLength = !isKeyed ? 0 : choices.uses('composite key', 0.3) ? 2 : 1
    this.keyColumns = choices.times(keyLength, keyLength, () => ({
      ...this.newName(),
      type: choices.oneOf(typesWhere(({ key }) => key)),
      isRequired: true,
    }))
    this.key = this.keyColumns
    this.isPartitioned = this.keyKind === 'primary' && choices.uses('partitions', 0.15)
    this.#types = typesWhere(
      (type) =>
        (this.isNative || type.kind !== undefined) &&
        !(this.isPartitioned && dialect.canPartition?.(type) === false),
    )
    this.columns = choices.times(this.isNative ? 5 : 2, this.isNative ? 12 : 6, () =>
      this.newColumn(),
    )
    const interval = dialect.types['interval']
    if (interval !== undefined && choices.uses('interval', 0.3))
      this.columns.push(this.newColumn(interval))
    this.hasLarge = choices.uses('large values', dialect.omitsUnchanged ? 0.3 : 0.1)
    if (this.hasLarge)
      this.columns.push(this.newColumn(choices.oneOf(typesWhere((t) => t.large && t.kind))))
    // A table with neither a key nor an identity is not published. Scratch tables are like that.
    this.hasFullIdentity =
      !dialect.omitsUnchanged ||
      !isKeyed ||
      (this.keyKind !== 'unique' && choices.uses('full identity', 0.3))
    const mayDefer = dialect.hasTransactionalDdl && this.hasFullIdentity && isKeyed
    this.isDeferrable = mayDefer && choices.uses('deferrable key', 0.25)
    const isCopyByHand = isKeyed && choices.uses('existing copy', 0.2)
    this.hasSecondKey = isCopyByHand && !this.isPartitioned && choices.uses('second key', 0.15)
    this.#hasGenerated = choices.uses('generated column', 0.15)
    this.#hasInexact = choices.uses('inexact values', 0.04)
    this.createCopy = isCopyByHand ? this.#createCopy() : undefined
    const kept = isCopyByHand ? this.columns.filter(({ type }) => type.passesForText) : []
    this.#keptTypes = new Map(kept.map(({ name, type }) => [name, type]))
  }

  /**
   * A copy that was created by hand keeps a type such as `inet`, as the reference says. Call this
   * after a migration, which may have given that column's name to values of another type.
   */
  predictKeptTypes(): void {
    for (const { name, type } of this.columns) {
      const kept = this.#keptTypes.get(name)
      if (kept !== undefined && kept !== type)
        this.predictedRejection ??= `a value of ${type.sql} in the copy's column of ${kept.sql}`
    }
  }

  /** The columns that statements can write. */
  get writable(): Column[] {
    const second = this.hasSecondKey ? [this.#integer('u')] : []
    return [this.serial, ...second, ...this.keyColumns, ...this.columns]
  }

  /** The columns that the copy must have. */
  get copied(): Column[] {
    return [...this.writable, ...(this.#hasGenerated ? [this.#integer('g')] : [])]
  }

  get keyName(): string {
    return `${this.choices.id}_key${this.generation}`
  }

  get keyDefinition(): string {
    const timing = this.isDeferrable ? ' DEFERRABLE' : ''
    return `CONSTRAINT ${this.keyName} PRIMARY KEY (${idsOf(this.key)})${timing}`
  }

  /** A number that no row has had, as its `n`, its `u` or the index of its key. */
  nextSerial(): number {
    return ++this.#lastSerial
  }

  newName(): Pick<Column, 'name' | 'id'> {
    const { choices } = this
    const take = (names: string[], feature: string, probability: number) =>
      names.length > 0 && choices.uses(feature, probability)
        ? names.splice(choices.below(names.length), 1)[0]
        : undefined
    const name =
      take(this.droppedNames, 'reuse the name of a column', 0.5) ??
      take(this.#unusedNames, 'odd column name', 0.08) ??
      `c${++this.#columnCount}`
    return { name, id: this.dialect.quote(name) }
  }

  newColumn(type = this.choices.oneOf(this.#types)): Column {
    const hasDefault = type.default !== undefined && this.choices.uses('default', 0.4)
    return {
      ...this.newName(),
      type,
      isRequired: this.choices.chance(0.2),
      default: hasDefault ? type.default : undefined,
    }
  }

  create(id = this.id): string[] {
    this.generation++
    const definitions = this.writable.map(definitionOf)
    if (this.#hasGenerated) definitions.push('g integer GENERATED ALWAYS AS (n * 2) STORED')
    if (this.keyKind === 'primary') definitions.push(this.keyDefinition)
    if (this.hasSecondKey) definitions.push('UNIQUE (u)')
    return this.dialect.create(this, id, definitions)
  }

  alter(clause: string): string {
    return `ALTER TABLE ${this.id} ${clause}`
  }

  /** Inserts a row for each index of a key. */
  insert(keys: readonly number[] = this.newKeys(1, 3), into = this.id): string {
    const tuples = keys.map((index) => {
      const serial = this.nextSerial()
      this.rows.set(serial, index)
      const values = [
        ...(this.hasSecondKey ? [serial, serial] : [serial]),
        ...this.keyColumns.map(({ type }, at) =>
          type.key?.(at === this.keyColumns.length - 1 ? index : index % 3),
        ),
        ...this.columns.map((column) => this.value(column, keys.length > 3 ? 0.05 : 0.6)),
      ]
      return `(${values.join(', ')})`
    })
    return `INSERT INTO ${into} (${idsOf(this.writable)}) VALUES ${tuples.join(', ')}`
  }

  /** Indexes that no row has. The first ones are edge values. */
  newKeys(min: number, max: number): number[] {
    return this.choices.times(min, max, () => this.nextSerial())
  }

  value(column: Column, largeProbability = 0.4): string {
    const { choices } = this
    const { values, native = [], inexact = [], large, sql } = column.type
    if (!column.isRequired && choices.chance(0.15)) return 'NULL'
    if (column.default !== undefined && choices.chance(0.15)) return 'DEFAULT'
    let literal = choices.pick(this.isNative ? [...values, ...native] : values)
    if (large !== undefined && this.hasLarge && choices.chance(largeProbability)) literal = large
    const risky = this.isNative ? inexact : [...inexact, ...native]
    if (risky.length > 0 && this.#hasInexact && choices.chance(0.2)) {
      this.predictedRejection ??= `a value of ${sql} that has no representation`
      literal = choices.pick(risky)
    }
    return typeof literal === 'string' ? literal : literal(choices)
  }

  #integer(name: string): Column {
    return { name, id: name, type: this.dialect.integer, isRequired: false }
  }

  #createCopy(): string {
    const definitions = this.copied.map(({ id, type }) => `${id} ${type.copySql ?? type.sql}`)
    definitions.push(`PRIMARY KEY (${idsOf(this.key)})`)
    if (this.hasSecondKey) definitions.push('UNIQUE (u)')
    return `CREATE TABLE ${this.choices.id} (${definitions.join(', ')})`
  }
}

export const idsOf = (columns: readonly Column[]) => columns.map(({ id }) => id).join(', ')

export function definitionOf(column: Column): string {
  const fallback = column.default === undefined ? '' : ` DEFAULT ${column.default}`
  return `${column.id} ${column.type.sql}${column.isRequired ? ' NOT NULL' : ''}${fallback}`
}
