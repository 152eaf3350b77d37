import { expect, it } from 'vitest'
import { applyCommand } from '../catalog/catalog.ts'
import { currentStateVersion } from '../catalog/decisions.ts'
import { TestEngine } from '../testing/test-engine.ts'
import { compilePersistentQuery } from './compile-query.ts'

const sources = `CREATE STREAM a (k STRING KEY, v INT) WITH (KAFKA_TOPIC = 'a');
  CREATE STREAM b (k STRING KEY, v INT) WITH (KAFKA_TOPIC = 'b');`

it.each([
  [
    'CREATE STREAM c AS SELECT * FROM a',
    "CREATE OR REPLACE STREAM C WITH (START_FROM = 'CSAS_C_",
    'DROP STREAM c',
  ],
  ['INSERT INTO b SELECT * FROM a', 'TERMINATE INSERTQUERY_', 'TERMINATE ALL'],
  [
    "INSERT INTO b WITH (QUERY_ID = 'q' /* ) */) SELECT DISTINCT k, v FROM a",
    '\nINSERT INTO B_V6 SELECT DISTINCT k, v FROM a;',
    'TERMINATE ALL',
  ],
  [
    "CREATE TABLE c WITH (kafka_topic = 'x', FORMAT = 'JSON') AS SELECT k, MAX(v) FROM a GROUP BY k",
    "CREATE TABLE C_V6 WITH (FORMAT = 'JSON', KAFKA_TOPIC = 'x_V6') AS SELECT k,",
    'DROP TABLE c',
  ],
  [
    "CREATE SOURCE TABLE t (k INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 'b')",
    'Drop T',
    'DROP TABLE t',
  ],
])(
  '%s is refused in another state version, and can be removed',
  async (statement, remedy, removal) => {
    const engine = await TestEngine.of(sources)
    for (const stateVersion of [2, currentStateVersion + 1]) {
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
