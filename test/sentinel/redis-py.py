# Writes each line of its input to a key, and prints "ok" or the error. The argument is a `Target` of clients.ts.
import json
import sys

from redis import RedisError
from redis.sentinel import Sentinel

target = json.loads(sys.argv[1])
options = {"socket_connect_timeout": 0.5, "socket_timeout": 2, **target.get("login", {})}
if "caFile" in target:
    options.update(ssl=True, ssl_ca_certs=target["caFile"])
sentinels = [(each["host"], each["port"]) for each in target["sentinels"]]
if "defaults" in sys.argv:
    redis = Sentinel(sentinels).master_for("mymaster", **target["login"])
else:
    redis = Sentinel(sentinels, sentinel_kwargs=options).master_for("mymaster", **options)

for line in sys.stdin:
    try:
        redis.set(line.strip(), "redis-py")
        print("ok", flush=True)
    except RedisError as error:
        print(repr(error), flush=True)
