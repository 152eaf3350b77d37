export { healthPaths } from './health-paths.ts'
export { createHttpApi } from './http-api.ts'
