// The codecs of @naru/serdes on generated schemas and values.
import { join } from 'node:path'
import { parseSchema, type SchemaSource, schemaTypes } from '@naru/schemas'
import { parseJson, SerializationError } from '@naru/serdes'
import { compileSchema, RecordCodec } from '@naru/serdes/internal'
import { Ajv } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import { expect, it } from 'vitest'
import { hasJavaTools, javaOptions } from '../support/java-tools.ts'
import { run } from '../support/run.ts'
import { isExtended, seed } from '../support/run-length.ts'
import { sampleOf } from '../support/schema-samples/index.ts'
import { randomJson, randomKeywords } from '../support/schema-samples/json-schema.ts'
import { Choices } from '../support/schema-samples/sample.ts'

const seeds = Array.from({ length: isExtended ? 3000 : 200 }, (_, index) => `${seed}/${index}`)

/** The codec of the text that a registry stores. */
async function registered(source: SchemaSource): Promise<RecordCodec> {
  const { canonical } = parseSchema(source)
  return new RecordCodec(1, await compileSchema({ ...source, schema: canonical }))
}

it.each(schemaTypes)(
  `a registered %s schema writes a value and its JSON alike, and reads both back (seed ${seed})`,
  async (schemaType) => {
    let invalidCount = 0
    for (const sampleSeed of seeds) {
      const { source, value, json, isValid } = sampleOf[schemaType](sampleSeed)
      const label = `${sampleSeed}\n${source.schema}\n${json}`
      const codec = await registered(source)
      if (!isValid) {
        invalidCount++
        expect(() => codec.encode(value), label).toThrow(SerializationError)
        expect(() => codec.fromJson(json), label).toThrow(SerializationError)
        continue
      }
      const data = codec.encode(value)
      expect(codec.fromJson(json), label).toEqual(data)
      expect(codec.encode(codec.decode(data)), label).toEqual(data)
      const printed = codec.toJson(data)
      expect(codec.toJson(codec.fromJson(printed)), label).toBe(printed)
      // Outside of proto3, the JSON has the default of a field that is not set.
      if (/"(proto2|2023)"/.test(source.schema)) continue
      expect(codec.fromJson(printed), label).toEqual(data)
    }
    expect(invalidCount).toBeGreaterThan(seeds.length / 20)
  },
)

it(`JSON Schema validation agrees with Ajv on generated keywords (seed ${seed})`, async () => {
  // Without `allErrors`, Ajv skips `contains` for an array that is shorter than its tuple.
  const options = {
    allErrors: true,
    strict: false,
    validateSchema: false,
    code: { optimize: false },
  }
  const dialects = [
    ['http://json-schema.org/draft-07/schema#', new Ajv(options)],
    ['https://json-schema.org/draft/2020-12/schema', new Ajv2020(options)],
  ] as const
  // Ajv's tracking of evaluated properties can throw, and no generated keyword needs it.
  for (const [, ajv] of dialects) ajv.opts.unevaluated = false
  for (const sampleSeed of seeds) {
    const choices = new Choices(sampleSeed)
    const [$schema, ajv] = choices.pick(dialects)
    const keywords = randomKeywords(choices, ajv instanceof Ajv2020) as object
    const schema = JSON.stringify({ $schema, ...keywords })
    const codec = await registered({ schemaType: 'JSON', schema })
    const validate = ajv.compile(keywords)
    for (let left = 20; left > 0; left--) {
      const value = randomJson(choices)
      const assertion = expect(() => codec.encode(value), `${schema}\n${JSON.stringify(value)}`)
      if (validate(value)) assertion.not.toThrow()
      else assertion.toThrow(SerializationError)
    }
  }
})

it.skipIf(!hasJavaTools())(`Avro JSON agrees with Apache Avro's (seed ${seed})`, async () => {
  const cases = []
  for (const { source, value, json, isValid } of seeds.map(sampleOf.AVRO)) {
    // Java's JsonEncoder adds 0 to a float, which drops the sign of -0.
    if (!isValid || (source.schema.includes('"float"') && /-0\.0\b/.test(json))) continue
    const codec = await registered(source)
    cases.push({ schema: source.schema, codec, data: codec.encode(value) })
  }
  const oracle = join(import.meta.dirname, 'AvroJsonOracle.java')
  const input = cases.map(({ schema, data }) => `${schema}\t${data.toString('hex', 5)}`).join('\n')
  const output = await run('java', [...javaOptions(), oracle], { input, timeoutMs: 110_000 })
  const lines = output.trim().split('\n')
  expect(lines).toHaveLength(cases.length)
  cases.forEach(({ schema, codec, data }, index) => {
    const expected = Buffer.from(lines[index] ?? '', 'hex').toString()
    const printed = codec.toJson(data)
    // The bytes of a decimal that read as a number get a leading zero, which keeps their value.
    const plain = printed.replace(/"\\u0000(?=\d+")/g, '"')
    expect(JSON.parse(plain), schema).toEqual(JSON.parse(expected))
    // Java reorders the entries of a map.
    const reread = () => parseJson(codec.toJson(codec.fromJson(expected)))
    if (plain === printed) expect(reread(), schema).toEqual(parseJson(printed))
    else expect(reread, schema).toThrow('a number without quotes')
  })
})
