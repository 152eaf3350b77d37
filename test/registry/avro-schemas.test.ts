import { join } from 'node:path'
import { type AvroSchema, checkCompatibility, parseSchema } from '@naru/schemas'
import { expect, it } from 'vitest'
import { avroPair } from '../support/avro-pairs.ts'
import { hasJavaTools, javaOptions } from '../support/java-tools.ts'
import { run } from '../support/run.ts'
import { isExtended, seed } from '../support/run-length.ts'

const pairCount = isExtended ? 5000 : 1500

it.skipIf(!hasJavaTools())(
  `agrees with Apache Avro on generated pairs (seed ${seed})`,
  async () => {
    const pairs: [string, string][] = []
    for (let index = 0; pairs.length < pairCount; index++) {
      const pair = avroPair(`${seed}/${index}`)
      if (pair[0] !== pair[1]) pairs.push(pair)
    }
    const oracle = join(import.meta.dirname, 'AvroOracle.java')
    const input = pairs.map((pair) => pair.join('\t')).join('\n')
    const expected = (
      await run('java', [...javaOptions(), oracle], { input, timeoutMs: 110_000 })
    ).split('\n')

    const outcomes = pairs.map((pair, index) => {
      const [writer, reader] = pair.map((schema) => parseSchema({ schema })) as [
        AvroSchema,
        AvroSchema,
      ]
      const [problem] = checkCompatibility({ level: 'BACKWARD' }, reader, [writer])
      const verdict = problem ? 'INCOMPATIBLE' : 'COMPATIBLE'
      const actual = [
        verdict,
        reader.canonical,
        reader.parsingCanonicalForm,
        `${reader.fingerprint}`,
      ]
      expect(actual, pair.join('\n')).toEqual(expected[index]?.split('\t'))
      return problem?.kind ?? verdict
    })

    const counts = Object.fromEntries(
      Map.groupBy(outcomes, String)
        .entries()
        .map(([kind, { length }]) => [kind, length]),
    )
    console.log(counts)
    expect(Object.keys(counts)).toHaveLength(7)
    expect(counts['COMPATIBLE']).toBeGreaterThan(0.3 * pairCount)
    expect(counts['COMPATIBLE']).toBeLessThan(0.7 * pairCount)
  },
)
