import type { Static, TSchema } from '@sinclair/typebox'
import { type TypeCheck, TypeCompiler } from '@sinclair/typebox/compiler'

/** Returns a function that narrows untrusted JSON to a shape, or throws a `TypeError`. */
export function compileParser<Shape extends TSchema>(
  shape: Shape,
): (value: unknown) => Static<Shape> {
  const checker = TypeCompiler.Compile(shape)
  return (value) => {
    if (checker.Check(value)) return value
    const problem = firstProblem(checker, value)
    throw new TypeError(`${problem?.message} at ${problem?.path || '/'}`)
  }
}

/** Looks into a nullable value, of which TypeBox would only report "Expected union value". */
export function firstProblem(checker: TypeCheck<TSchema>, value: unknown) {
  let problem = checker.Errors(value).First()
  while (problem?.errors.length === 2 && problem.schema['anyOf']?.[1].type === 'null') {
    problem = problem.errors[0]?.First()
  }
  return problem
}
