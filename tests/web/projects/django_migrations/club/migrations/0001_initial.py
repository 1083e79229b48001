import os

from django.db import migrations, models

from club import models as club


def add_founder(apps, editor):
    apps.get_model("club", "Member").objects.using(editor.connection.alias).create(name=club.founder())


def use_extensions(_apps, editor):
    if editor.connection.vendor == "postgresql" and "EXTENSIONS" in os.environ:
        editor.execute('create extension no_such_one cascade; CREATE EXTENSION "uuid-ossp"')
        editor.execute("SELECT partition_by_time()")
        editor.execute("SELECT uuid_generate_v4()")


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Member",
            [
                ("id", models.AutoField(primary_key=True)),
                ("name", models.CharField(max_length=50)),
                ("credit", models.IntegerField(default=0)),
            ],
        ),
        migrations.RunPython(use_extensions),
        migrations.RunSQL("CREATE UNIQUE INDEX one_name ON club_member (lower(name))"),
        migrations.RunSQL(os.environ.get("MIGRATION", "SELECT 1")),
        migrations.RunPython(add_founder),
    )
