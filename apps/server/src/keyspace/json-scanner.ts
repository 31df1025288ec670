export * from '@caskade/engine/json-scanner'
