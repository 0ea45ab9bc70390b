import json
import os

import psycopg
from flask import Flask, abort, redirect, request, send_from_directory, session
from sqlalchemy import create_engine, select
from sqlalchemy.orm import Session
from werkzeug.security import check_password_hash

from .models import LoginEvent, Order, Upload, User

engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(os.environ["DATABASE_URL"]))
database = Session(engine)
app = Flask(__name__)
app.secret_key = "only for tests"


@app.post("/<int:tenant>/login")
def log_in(tenant):
    user = database.scalar(select(User).filter_by(tenant_id=tenant, email=request.form["email"]))
    if not user or not check_password_hash(user.password_hash, request.form["password"]):
        abort(401)
    session["user"] = user.id
    database.add(LoginEvent(user_id=user.id, ip=request.remote_addr))
    database.commit()
    return redirect("/account")


@app.get("/account")
def account():
    user = database.get(User, session["user"])
    currency = {"EUR": "€", "CHF": "Fr."}[json.loads(user.tenant.settings)["currency"]]
    return {"name": user.full_name, "phones": user.phones, "country": user.address.country.name, "currency": currency}


@app.get("/admin/orders")
def orders():
    user = database.get(User, session["user"])
    if user.role != "admin":
        abort(403)
    fees = {"Stripe": 0.25, "PayPal": 0.35}
    return [
        float(order.total) - fees[order.payment["provider"]]
        for order in database.scalars(select(Order).filter_by(tenant_id=user.tenant_id))
    ]


@app.get("/upload")
def upload():
    return send_from_directory(os.path.abspath("uploads"), database.scalar(select(Upload.path).filter_by(user_id=session["user"])))
