export * from '@caskade/engine/internal/json-scanner'
