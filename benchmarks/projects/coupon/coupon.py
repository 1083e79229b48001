import psycopg


def create_coupon(url):
    with psycopg.connect(url) as db:
        db.execute("DROP TABLE IF EXISTS coupon, used")
        db.execute("CREATE TABLE coupon AS SELECT 1 AS uses")
        db.execute("CREATE TABLE used (id serial, who text)")


def redeem(url, who):
    with psycopg.connect(url) as db:
        (uses,) = db.execute("SELECT uses FROM coupon").fetchone()
        if uses < 1:
            return False
        db.execute("UPDATE coupon SET uses = %s", [uses - 1])
        db.execute("INSERT INTO used (who) VALUES (%s)", [who])
        return True
