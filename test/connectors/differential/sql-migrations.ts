/** Generates the statements that change a whole table. */
import { maySurviveWithoutKey, scratchName } from './sql-scratch.ts'
import { type Column, definitionOf, idsOf, type SqlTable, type Step } from './sql-table.ts'
import { transaction, write } from './sql-writes.ts'

type Migrations = Record<string, () => Step[]>

export function migration(table: SqlTable): Step[] {
  const { choices, dialect } = table
  const column = choices.pick(table.columns)
  // No sink copies a table without a key, so it learns of a column only from a row.
  if (table.keyKind === 'none')
    return [...choices.oneOf(safeMigrations(table, column))(), [table.insert()]]
  if (choices.uses('online schema change', 0.08))
    return tableMigrations(table)['online schema change']?.() ?? []
  const steps = choices.oneOf({
    ...safeMigrations(table, column),
    ...columnMigrations(table, column),
    ...keyMigrations(table),
    ...tableMigrations(table),
    ...dialect.migrations(table),
  })()
  table.predictKeptTypes()
  const mayNest = dialect.hasTransactionalDdl && !/^(BEGIN|VACUUM)/m.test(steps.flat().join('\n'))
  if (!mayNest || !choices.uses('DDL in a transaction', 0.25)) return steps
  return [['BEGIN', ...steps.flat(), ...(choices.chance(0.5) ? write(table) : []), 'COMMIT']]
}

export function addColumn(table: SqlTable, column: Column): Step {
  table.columns.push({ ...column, isAdded: true })
  return [table.alter(`ADD COLUMN ${definitionOf(column)}`)]
}

function dropColumn(table: SqlTable, column: Column): Step {
  table.columns.splice(table.columns.indexOf(column), 1)
  table.droppedNames.push(column.name)
  return [table.alter(`DROP COLUMN ${column.id}`)]
}

/** The column gets the name, which must not be in use. */
function renameColumn(table: SqlTable, column: Column, to = table.newName()): Step {
  const statement = table.alter(`RENAME COLUMN ${column.id} TO ${to.id}`)
  const free = [...table.droppedNames.splice(0), column.name]
  table.droppedNames.push(...free.filter((name) => name !== to.name))
  Object.assign(column, { name: to.name, id: to.id })
  return [statement]
}

const optional = { isRequired: false, default: undefined }

/** Perhaps some writes between the statements of a migration. */
const meanwhile = (table: SqlTable) => (table.choices.chance(0.4) ? [transaction(table)] : [])

/** The migrations that a sink also follows if it only appends. */
function safeMigrations(table: SqlTable, column: Column): Migrations {
  const { choices, dialect } = table
  const { id, type } = column
  const isKeyed = table.keyKind !== 'none'
  if (!isKeyed) table.droppedNames.length = 0
  const addWithDefault = (isRequired: boolean) => () => {
    const types = Object.entries(dialect.types).filter(([, each]) => each.default && each.kind)
    const added = table.newColumn(choices.oneOf(Object.fromEntries(types)))
    return [addColumn(table, { ...added, isRequired, default: added.type.default })]
  }
  return {
    'add column': () => [addColumn(table, { ...table.newColumn(), ...optional })],
    'add column with default': addWithDefault(false),
    'add required column with default': addWithDefault(true),
    ...(table.columns.length > 1 && { 'drop column': () => [dropColumn(table, column)] }),
    ...(type.wider !== undefined && {
      'widen column'() {
        column.type = type.wider ?? type
        return [[table.alter(dialect.changeType(column))]]
      },
    }),
    // No event says which of its defaults an added column has given to the existing rows.
    ...((column.default ?? type.default) !== undefined &&
      (isKeyed || !column.isAdded) && {
        [column.default === undefined ? 'set default' : 'drop default']() {
          column.default = column.default === undefined ? type.default : undefined
          const action = column.default ? `SET DEFAULT ${column.default}` : 'DROP DEFAULT'
          return [[table.alter(`ALTER ${id} ${action}`)]]
        },
      }),
  }
}

function columnMigrations(table: SqlTable, column: Column): Migrations {
  const { choices, dialect } = table
  const fill = (target: Column, value: string, where = '') => [
    `UPDATE ${table.id} SET ${target.id} = ${value}${where && ` WHERE ${where}`}`,
  ]
  const setRequired = (target: Column, isRequired: boolean) => {
    target.isRequired = isRequired
    const alter = [table.alter(dialect.changeNullability(target))]
    return isRequired ? [fill(target, table.value(target), `${target.id} IS NULL`), alter] : [alter]
  }
  const added = () => table.columns.at(-1) as Column
  const other = choices.pick(table.columns)
  return {
    [column.isRequired ? 'drop not null' : 'set not null']: () =>
      setRequired(column, !column.isRequired),
    'add column with computed default': () => [
      addColumn(table, {
        ...table.newName(),
        isRequired: choices.chance(0.5),
        ...choices.pick(dialect.computed),
      }),
    ],
    'add, fill and require column': () => [
      addColumn(table, { ...table.newColumn(), ...optional }),
      ...meanwhile(table),
      ...setRequired(added(), true),
    ],
    'add column and drop its default'() {
      const steps = [
        addColumn(table, { ...table.newColumn(dialect.integer), default: '7' }),
        ...meanwhile(table),
      ]
      added().default = undefined
      return [...steps, [table.alter(`ALTER ${added().id} DROP DEFAULT`)]]
    },
    'drop and add column'() {
      const next = table.newColumn(choices.chance(0.5) ? column.type : undefined)
      const drop = dropColumn(table, column)
      const { name, id } = column
      table.droppedNames.pop()
      return [drop, addColumn(table, { ...next, name, id, isRequired: false })]
    },
    'rename column': () => [renameColumn(table, column)],
    ...(other !== column && {
      'swap the names of columns'() {
        const [first, second] = [{ ...column }, { ...other }]
        return [
          renameColumn(table, column),
          renameColumn(table, other, first),
          renameColumn(table, column, second),
        ]
      },
    }),
    'replace column'() {
      const isSame = choices.chance(0.5)
      const next = { ...table.newColumn(isSame ? column.type : undefined), ...optional }
      return [
        addColumn(table, { ...next, isRandom: column.isRandom === true }),
        fill(next, isSame ? column.id : table.value(next), choices.pick(['', 'n % 2 = 0'])),
        ...meanwhile(table),
        dropColumn(table, column),
        renameColumn(table, added(), column),
      ]
    },
    ...Object.fromEntries(
      Object.entries(dialect.conversions(column)).map(([name, { type, using, fill: value }]) => [
        name,
        () => {
          Object.assign(column, { type, default: undefined })
          const alter = [table.alter(dialect.changeType(column, using))]
          return value === undefined ? [alter] : [fill(column, value), alter]
        },
      ]),
    ),
  }
}

function keyMigrations(table: SqlTable): Migrations {
  const { choices, dialect, keyColumns, serial } = table
  if (table.isPartitioned) return {}
  const column = choices.pick(keyColumns)
  const { wider, key } = column.type
  return {
    'rename key column': () => [renameColumn(table, column)],
    ...(wider !== undefined && {
      'widen key column'() {
        column.type = { ...wider, key }
        return [[table.alter(dialect.changeType(column))]]
      },
    }),
    ...(table.keyKind === 'primary' && {
      'change primary key'() {
        const keys = [[serial], [...keyColumns, serial], keyColumns.toReversed(), keyColumns]
        const others = [...keys, keyColumns.slice(-1)].filter((k) => idsOf(k) !== idsOf(table.key))
        table.key = choices.pick(others)
        const clauses = [dialect.dropKey(table), `ADD ${table.keyDefinition}`]
        if (choices.chance(0.5)) return [[table.alter(clauses.join(', '))]]
        const writes = maySurviveWithoutKey(table) && choices.uses('write without a key', 0.7)
        const between = writes ? [`DELETE FROM ${table.id} WHERE n % 4 = 0`] : []
        return clauses.map((clause) => [table.alter(clause)]).toSpliced(1, 0, between)
      },
    }),
  }
}

function tableMigrations(table: SqlTable): Migrations {
  const { choices, dialect, id } = table
  const [next, previous] = [`next_${choices.id}`, `previous_${choices.id}`]
  /** New rows, some of which have the keys of the old ones. */
  const reload = (into = id) => {
    const keys = [...table.rows.values()].filter(() => choices.chance(0.7))
    table.rows.clear()
    return [table.insert([...keys, ...table.newKeys(1, 3)], into)]
  }
  const swap = (from = next) => [
    dialect.rename([
      [id, previous],
      [from, id],
    ]),
    [`DROP TABLE ${previous}`],
  ]
  return {
    truncate() {
      table.rows.clear()
      return [[`TRUNCATE TABLE ${id}`]]
    },
    'truncate and reload': () => [[`TRUNCATE TABLE ${id}`], reload()],
    'drop and create table': () => [[`DROP TABLE ${id}`], table.create(), reload()],
    'swap for a filtered table'() {
      const columns = idsOf(table.writable)
      const copy = `INSERT INTO ${next} (${columns}) SELECT ${columns} FROM ${id} WHERE n % 3 > 0`
      return [table.create(next), [copy], ...swap()]
    },
    /** As gh-ost does: fills a captured shadow table, catches up with the writes, and swaps. */
    'online schema change'() {
      const [shadow, columns] = [scratchName(table), idsOf(table.writable)]
      const copy = `INSERT INTO ${shadow} (${columns}) SELECT ${columns} FROM ${id}`
      const steps = [table.create(shadow), [`${copy} WHERE n % 2 = 0`], ...meanwhile(table)]
      const added = { ...table.newColumn(), ...optional, isAdded: true }
      table.columns.push(added)
      const alter = `ALTER TABLE ${shadow} ADD COLUMN ${definitionOf(added)}`
      return [...steps, [alter], [`DELETE FROM ${shadow}`, copy], ...swap(shadow)]
    },
    'swap for another table'() {
      if (choices.chance(0.5)) table.columns.splice(0, 1, table.newColumn())
      return [table.create(next), reload(next), ...swap()]
    },
  }
}
