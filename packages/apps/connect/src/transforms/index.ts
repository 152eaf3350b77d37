export { buildTransforms, type TransformChain, type TransformStep, transformKeys } from './chain.ts'
export { predicates } from './predicates.ts'
export { transformations } from './transformations.ts'
