import { expect, it } from 'vitest'
import { parseJdbcUrl } from './jdbc-url.ts'

it("points to Kafka's worker for another database", () => {
  expect(() => parseJdbcUrl('jdbc:sqlserver://db;password=p', 'postgresql', [])).toThrow(
    /got jdbc:sqlserver\. .*JAVA-CONNECTORS\.md/,
  )
})
