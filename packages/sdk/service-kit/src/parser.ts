import type { Static, TSchema } from '@sinclair/typebox'
import { TypeCompiler } from '@sinclair/typebox/compiler'

/** Returns a function that narrows untrusted JSON to a shape, or throws a `TypeError`. */
export function compileParser<Shape extends TSchema>(
  shape: Shape,
): (value: unknown) => Static<Shape> {
  const checker = TypeCompiler.Compile(shape)
  return (value) => {
    if (checker.Check(value)) return value
    const problem = checker.Errors(value).First()
    throw new TypeError(`${problem?.message} at ${problem?.path || '/'}`)
  }
}
