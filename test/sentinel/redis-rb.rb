# Writes each line of its input to a key, and prints "ok" or the error. The argument is a `Target` of clients.ts.
require "json"
require "redis"

target = JSON.parse(ARGV[0], symbolize_names: true)
redis = Redis.new(url: "redis://mymaster", sentinels: target[:sentinels], **target.fetch(:login, {}))

$stdout.sync = true
$stdin.each_line(chomp: true) do |key|
  redis.set(key, "redis-rb")
  puts "ok"
rescue Redis::BaseError => error
  puts error.inspect
end
