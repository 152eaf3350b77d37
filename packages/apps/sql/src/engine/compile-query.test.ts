import { expect, it } from 'vitest'
import { applyCommand, currentStateVersion } from '../catalog/catalog.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { compilePersistentQuery } from './compile-query.ts'

const sources = `CREATE STREAM a (k STRING KEY, v INT) WITH (KAFKA_TOPIC = 'a');
  CREATE STREAM b (k STRING KEY, v INT) WITH (KAFKA_TOPIC = 'b');`

it.each([
  ['CREATE STREAM c AS SELECT * FROM a', 'Drop C', 'DROP STREAM c'],
  ['INSERT INTO b SELECT * FROM a', 'Terminate the query', 'TERMINATE ALL'],
  [
    "CREATE SOURCE TABLE t (k INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'b')",
    'Drop T',
    'DROP TABLE t',
  ],
])(
  '%s is refused in another state version, and can be removed',
  async (statement, remedy, removal) => {
    const engine = await TestEngine.of(sources)
    for (const stateVersion of [undefined, 2, currentStateVersion + 1]) {
      await engine.execute(statement)
      const [created] = engine.catalog.queries.values()
      expect(() => compilePersistentQuery(created!, engine.runtime)).not.toThrow()
      const query = { ...created!, stateVersion }
      engine.catalog = applyCommand(engine.catalog, { queries: [[query.id, query]] })
      expect(() => compilePersistentQuery(query, engine.runtime)).toThrow(remedy)
      await engine.execute(removal)
    }
  },
)
