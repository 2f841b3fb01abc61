"""POST /orders/ID stores an order. A request gives up after five seconds."""
import asyncio
import logging

import psycopg
from aiohttp import web
from psycopg_pool import AsyncConnectionPool


async def database(app):
    async with AsyncConnectionPool("host=db", open=False) as pool:
        async with pool.connection() as connection:
            await connection.execute("create table if not exists orders (id bigint primary key)")

        app["pool"] = pool
        yield


async def place(request):
    order = int(request.match_info["id"])

    try:
        async with asyncio.timeout(5), request.app["pool"].connection() as connection:
            await connection.execute("insert into orders values (%s) on conflict do nothing", [order])
    except (TimeoutError, psycopg.Error) as error:
        logging.error("order %d: %r", order, error)
        return web.Response(status=503)

    return web.Response(status=201)


app = web.Application()
app.cleanup_ctx.append(database)
app.router.add_post("/orders/{id}", place)
web.run_app(app, host="0.0.0.0", port=8080)
