"""A profile service that keeps a history of changes. A PUT names the version that it replaces, starting at 1.

python profiles.py overwrite        wrong: a repeated PUT appends its event again
python profiles.py check-version    right: a repeated PUT names an old version, and gets 409
"""

from functools import partial

import database
import outbox
import service
import web

TABLES = """
    CREATE TABLE IF NOT EXISTS profiles (id text PRIMARY KEY, email text NOT NULL, version bigint NOT NULL);
    CREATE TABLE IF NOT EXISTS profile_events (
        id bigserial PRIMARY KEY,
        profile_id text NOT NULL REFERENCES profiles,
        email text NOT NULL,
        version bigint NOT NULL
    )
"""


def create_profile(request: web.Request) -> web.Response:
    profile = request.fields(id=str, email=str)
    profile["version"] = 1
    with database.transaction() as db:
        inserted = db.execute("INSERT INTO profiles VALUES (%(id)s, %(email)s, 1) ON CONFLICT DO NOTHING", profile)
        if inserted.rowcount == 0:
            return 200, profile
    return 201, profile


def update_profile(request: web.Request, *, checks_version: bool) -> web.Response:
    change = request.fields(email=str, version=int)
    profile = {"id": request.path_id, "email": change["email"], "version": change["version"] + 1}
    with database.transaction() as db:
        stored = db.execute("SELECT version FROM profiles WHERE id = %(id)s FOR UPDATE", profile).fetchone()
        if stored is None:
            return 404, {"error": "no such profile"}
        # Without this check a repeat looks harmless, since it writes the same row. But it adds a second event.
        if checks_version and stored["version"] != change["version"]:
            return 409, {"error": "the profile has another version"}
        db.execute("UPDATE profiles SET email = %(email)s, version = %(version)s WHERE id = %(id)s", profile)
        db.execute(
            "INSERT INTO profile_events (profile_id, email, version) VALUES (%(id)s, %(email)s, %(version)s)",
            profile,
        )
        outbox.add(db, "profile-changes", profile["id"], profile)
    return 200, profile


def get_profile(request: web.Request) -> web.Response:
    with database.transaction() as db:
        profile = db.execute("SELECT * FROM profiles WHERE id = %s", [request.path_id]).fetchone()
    if profile is None:
        return 404, {"error": "no such profile"}
    return 200, profile


if __name__ == "__main__":
    checks_version = service.choose_variant({"overwrite": False, "check-version": True})
    service.start()
    database.create_tables(TABLES, outbox.TABLE)
    routes: web.Routes = {
        "POST /profiles": create_profile,
        "PUT /profiles/{id}": partial(update_profile, checks_version=checks_version),
        "GET /profiles/{id}": get_profile,
    }
    service.run(web.server(routes), outbox.relay)
