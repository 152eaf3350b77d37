// Setup file. Coverage disables Node's compile cache in the test's process. Its children are not
// measured, and would start much more slowly without the cache.
delete process.env['NODE_DISABLE_COMPILE_CACHE']
