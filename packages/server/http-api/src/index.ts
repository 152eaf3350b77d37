export { createHttpApi } from './http-api.ts'
export { routes as httpRoutes } from './routes.ts'
